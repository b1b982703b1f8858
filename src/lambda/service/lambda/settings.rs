//! What there is to know about the account and about how functions are kept: GetAccountSettings,
//! GetFunctionCodeSigningConfig, GetRuntimeManagementConfig, PutRuntimeManagementConfig,
//! Get and PutFunctionRecursionConfig.

use serde_json::json;

use super::Target;
use super::code::MAX_PACKAGE;
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_functions::Reference;
use turnpike_functions::archive::MAX_UNPACKED;
use turnpike_model::function::Function;

/// AWS's default of 75 GB, of which nothing is enforced here but the disk's own size.
const TOTAL_CODE: u64 = 80_530_636_800;

impl Target<'_> {
    /// The limit of concurrent executions is the number of processes that this node runs at once.
    pub(super) fn get_account_settings(&self) -> Result<Answer, Error> {
        let functions =
            self.control.catalog.read(|documents| documents.list(&keys::functions()))?;
        let size = self.control.catalog.read(|documents| {
            let mut size = 0_u64;
            for Stored { value: function, .. } in &functions {
                let versions = documents.list(&keys::function_versions(&function.name))?;
                size += function.latest.code.size;
                size += versions.iter().map(|it| it.value.code.size).sum::<u64>();
            }
            for layer in documents.list(&keys::layers())? {
                let versions = documents.list(&keys::layer_versions(&layer.value.name))?;
                size += versions.iter().map(|it| it.value.content.code.size).sum::<u64>();
            }
            Ok::<_, Error>(size)
        })?;
        let reserved = functions.iter().filter_map(|function| function.value.reserved);
        let reserved = reserved.fold(0, u32::saturating_add);
        let processes = self.functions.processes();
        let limit = json!({
            "TotalCodeSize": TOTAL_CODE,
            "CodeSizeUnzipped": MAX_UNPACKED,
            "CodeSizeZipped": MAX_PACKAGE,
            "ConcurrentExecutions": processes,
            "UnreservedConcurrentExecutions": processes.saturating_sub(reserved as usize),
        });
        let usage = json!({"TotalCodeSize": size, "FunctionCount": functions.len()});
        Ok(Answer::json(200, Members::new().set("AccountLimit", limit).set("AccountUsage", usage)))
    }

    /// Code is not signed here: the answer is AWS's for a function without such a configuration.
    pub(super) fn get_function_code_signing_config(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read(text)?.name;
        self.stored(&name)?;
        Ok(Answer::json(200, Members::new()))
    }

    /// All versions share the setting, which has no effect: the nodes choose their interpreters.
    pub(super) fn get_runtime_management_config(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        let found = self.control.catalog.read(|documents| self.find_version(documents, &named))?.0;
        Ok(self.runtime_management(&named, found.value))
    }

    /// Stores the setting, so that deploy tools see no difference.
    pub(super) async fn put_runtime_management_config(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        let updates = self.body.text("UpdateRuntimeOn")?.unwrap_or_default();
        let found = self.control.catalog.read(|documents| self.find_version(documents, &named))?.0;
        let mut function = found.value.clone();
        if updates != "Auto" {
            tracing::warn!(
                "a function's runtime management settings have no effect; each node uses the \
                 interpreters of its host"
            );
        }
        function.runtime_updates = Some(updates);
        function.runtime_version = self.body.non_empty("RuntimeVersionArn")?;
        self.commit(Edit::new().update(&keys::function(&named.name), &found, &function)).await?;
        Ok(self.runtime_management(&named, function))
    }

    fn runtime_management(&self, named: &Reference, function: Function) -> Answer {
        let members = Members::new()
            .set("UpdateRuntimeOn", function.runtime_updates.as_deref().unwrap_or("Auto"))
            .set("FunctionArn", self.arn(&named.name, named.qualifier.as_deref()))
            .some("RuntimeVersionArn", function.runtime_version);
        Answer::json(200, members)
    }

    pub(super) fn get_function_recursion_config(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read_unqualified(text)?;
        let found = self.stored(&name)?;
        let mode = if found.value.stops_loops { "Terminate" } else { "Allow" };
        Ok(Answer::json(200, json!({"RecursiveLoop": mode})))
    }

    /// Applies to all versions, from their next invocation on.
    pub(super) async fn put_function_recursion_config(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read_unqualified(text)?;
        let mode = self.body.text("RecursiveLoop")?.unwrap_or_default();
        let found = self.stored(&name)?;
        let function = Function { stops_loops: mode == "Terminate", ..found.value.clone() };
        self.commit(Edit::new().update(&keys::function(&name), &found, &function)).await?;
        Ok(Answer::json(200, json!({"RecursiveLoop": mode})))
    }
}
