//! Reading the values of parameters.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};

use super::records::Version;
use super::{Target, not_found};
use turnpike_catalog::keys;
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::{Error, Members};
use turnpike_model::transparent::CREDENTIAL_FOLDER;

impl Target<'_> {
    pub(super) fn get_parameter(&self) -> Result<Value, Error> {
        Ok(json!({"Parameter": self.select(&self.input.required::<String>("Name")?)?}))
    }

    pub(super) fn get_parameters(&self) -> Result<Value, Error> {
        let (mut found, mut invalid) = (Vec::new(), Vec::new());
        for name in self.names()? {
            match self.select(&name) {
                Err(Error::Told {
                    code: "ParameterNotFound" | "ParameterVersionNotFound", ..
                }) => invalid.push(name),
                other => found.push(other?),
            }
        }
        Ok(json!({"Parameters": found, "InvalidParameters": invalid}))
    }

    /// What a name or an ARN stands for, which may end in `:{version}`.
    fn select(&self, text: &str) -> Result<Value, Error> {
        let (name, selector) = self.selector(text);
        let parameter = self.find(name)?.ok_or_else(not_found)?.value;
        let shown = match selector.map_or(Ok(parameter.version), str::parse) {
            Ok(number) => self.show_value(&parameter.name, number)?,
            Err(_) => None,
        };
        match (shown, selector) {
            (Some(shown), _) => {
                Ok(shown.some("Selector", selector.map(|it| format!(":{it}"))).into())
            }
            (None, None) => Err(not_found()),
            (None, Some(version)) => Err(told(
                "ParameterVersionNotFound",
                format!(
                    "Systems Manager could not find version {version} of {name}. Verify the version and try again."
                ),
            )),
        }
    }

    /// A version with its value, if it is still there.
    pub(super) fn show_value(&self, name: &str, number: u64) -> Result<Option<Members>, Error> {
        let (catalog, key) =
            (&self.control.catalog, keys::parameter_version(&self.stored_name(name), number));
        let Some(sealed) = catalog.get(&key)? else { return Ok(None) };
        let opened =
            catalog.unseal(&sealed.value).and_then(|text| serde_json::from_slice(&text).ok());
        let Version { mut value, kind, modified, data_type, description } =
            opened.ok_or_else(|| {
                told(
                    "InvalidKeyId",
                    format!(
                        "The value of {name} is encrypted with a key that this node doesn't have."
                    ),
                )
            })?;
        if kind == "SecureString" && !self.is_set("WithDecryption")? {
            value = BASE64.encode(json!(sealed.value).to_string());
        }
        let shown = Members::from(json!({
            "Name": name,
            "ARN": self.arn(name),
            "Type": kind,
            "Value": value,
            "Version": number,
            "LastModifiedDate": modified,
            "DataType": data_type.as_deref().unwrap_or("text"),
        }));
        // AWS lacks this member. It says where a backend's credential may be sent.
        Ok(Some(
            shown.some("Description", description.filter(|_| name.starts_with(CREDENTIAL_FOLDER))),
        ))
    }
}
