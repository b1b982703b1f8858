//! The Parameter Store of AWS Systems Manager, as far as templates and deploy tools use it.
//!
//! Source: the service model `ssm/2014-11-06`.

mod changes;
mod lists;
mod records;
mod tags;
mod values;

use serde_json::{Map, Value};

use super::access::Conditions;
use super::service::Service;
use super::wire::aws_json::{self, told};
use super::wire::typed::Typed;
use super::wire::{Answer, Call, Error};
use super::{Control, repeated, tag_conditions};
use records::Parameter;
use turnpike_catalog::{Stored, keys};
use turnpike_iam::Caller;
use turnpike_identity::sigv4;
use turnpike_model::arn;

/// Maximum number of names in one call: AWS's.
const MAX_NAMES: usize = 10;

/// This service.
pub(super) const SERVICE: Service = Service {
    signature: sigv4::Service { name: "ssm", skew_minutes: 5 },
    is_meant: |call| operation(call).is_some(),
    body: super::service::json_body,
    operation: |call| operation(call).map(str::to_owned),
    answer: |control, call, caller| Box::pin(answer(control, call, caller)),
    refuse: |_, error| {
        aws_json::refuse(
            error,
            |code| if code == "ConflictException" { "TooManyUpdates" } else { code },
        )
    },
};

fn operation(call: &Call) -> Option<&str> {
    aws_json::operation(call, "AmazonSSM.")
}

async fn answer(control: &Control, call: &Call, caller: &Caller) -> Result<Answer, Error> {
    let members = serde_json::from_slice::<Map<String, Value>>(&call.body);
    let input =
        Typed(members.map_err(|_| Error::serialization("The body is no JSON object."))?.into());
    let target = Target { control, caller, operation: operation(call).unwrap_or_default(), input };
    repeated(async || target.carry_out().await).await.map(aws_json::answer)
}

fn not_found(name: &str) -> Error {
    told("ParameterNotFound", format!("Parameter {name} not found."))
}

/// A call of an operation.
struct Target<'a> {
    control: &'a Control,
    caller: &'a Caller,
    operation: &'a str,
    input: Typed,
}

impl Target<'_> {
    async fn carry_out(&self) -> Result<Value, Error> {
        self.control.catalog.fresh().await?;
        match self.operation {
            "PutParameter" => self.put_parameter().await,
            "DeleteParameter" => self.delete_parameter().await,
            "DeleteParameters" => self.delete_parameters().await,
            "GetParameter" => self.get_parameter(),
            "GetParameters" => self.get_parameters(),
            "GetParametersByPath" => self.get_parameters_by_path(),
            "DescribeParameters" => self.describe_parameters(),
            "AddTagsToResource" | "RemoveTagsFromResource" => self.change_tags().await,
            "ListTagsForResource" => self.list_tags(),
            other => {
                Err(Error::unknown_operation(format!("Turnpike has no operation {other} of SSM.")))
            }
        }
    }

    fn arn_of(&self, resource: &str) -> String {
        let (region, account) = (&self.control.settings.region, &self.control.settings.account);
        format!("arn:{}:ssm:{region}:{account}:{resource}", arn::partition(region))
    }

    fn arn(&self, name: &str) -> String {
        self.arn_of(&format!("parameter/{}", name.strip_prefix('/').unwrap_or(name)))
    }

    fn authorize(
        &self,
        action: &str,
        resource: &str,
        conditions: &Conditions,
    ) -> Result<(), Error> {
        self.control.authorize(self.caller, &format!("ssm:{action}"), resource, conditions)
    }

    /// Looks for a parameter, if the caller may use the operation on it.
    fn find(&self, name: &str) -> Result<Option<Stored<Parameter>>, Error> {
        let found = self.control.catalog.read(|it| it.get(&keys::parameter::<Parameter>(name)))?;
        let present = found.as_ref().map(|it| it.value.tags.clone()).unwrap_or_default();
        let (added, removed) = self.tag_changes()?;
        let mut conditions = tag_conditions::of(&present, &added, &removed);
        for (key, value) in present {
            conditions
                .entry(format!("ssm:resourcetag/{}", key.to_ascii_lowercase()))
                .or_default()
                .push(value);
        }
        if self.operation == "PutParameter" {
            conditions
                .insert("ssm:overwrite".to_owned(), vec![self.is_set("Overwrite")?.to_string()]);
        }
        self.authorize(self.operation, &self.arn(name), &conditions)?;
        if !added.is_empty() {
            self.authorize("AddTagsToResource", &self.arn(name), &conditions)?;
        }
        Ok(found)
    }

    fn is_set(&self, flag: &str) -> Result<bool, Error> {
        Ok(self.input.get(flag)?.unwrap_or(false))
    }

    /// The `Names` of a call, in order and each once.
    fn names(&self) -> Result<Vec<String>, Error> {
        let mut names: Vec<String> = self.input.list("Names")?;
        if !(1..=MAX_NAMES).contains(&names.len()) {
            return Err(Error::validation(format!("Names must have 1 to {MAX_NAMES} members.")));
        }
        names.sort();
        names.dedup();
        Ok(names)
    }
}
