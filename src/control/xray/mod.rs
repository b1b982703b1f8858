//! X-Ray's sampling rules. Traces themselves are sent on, and not kept.
//!
//! Source: the service model `xray/2016-04-12`.

mod rule;

use super::access::Conditions;
use super::service::Service;
use super::tag_limits::{self, MAX_TAGS};
use super::wire::aws_json::{self, told};
use super::wire::typed::tag_list;
use super::wire::{Answer, Call, Error, Input, Members};
use super::{Control, repeated, tag_conditions};
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_iam::Caller;
use turnpike_identity::sigv4;
use turnpike_model::arn;
use turnpike_model::rest::Strings;
use turnpike_model::sampling::{self, DEFAULT_RULE, SamplingRule};

/// This service.
pub(super) const SERVICE: Service = Service {
    signature: sigv4::Service { name: "xray", skew_minutes: 5 },
    is_meant: |call| operation(call).is_some(),
    body: super::service::json_body,
    operation: |call| operation(call).map(str::to_owned),
    answer: |control, call, caller| Box::pin(answer(control, call, caller)),
    refuse: |_, error| Answer {
        content_type: "application/json",
        ..aws_json::refuse(error, renamed)
    },
};
/// The operations; each is posted to a path of its name.
const OPERATIONS: [&str; 7] = [
    "CreateSamplingRule",
    "UpdateSamplingRule",
    "DeleteSamplingRule",
    "GetSamplingRules",
    "TagResource",
    "UntagResource",
    "ListTagsForResource",
];
/// Maximum number of stored rules: each request of a traced stage may try them all.
const MAX_RULES: usize = 100;

fn operation(call: &Call) -> Option<&str> {
    call.path.strip_prefix('/').filter(|name| call.method == "POST" && OPERATIONS.contains(name))
}

fn renamed(code: &'static str) -> &'static str {
    match code {
        "BadRequestException" => "InvalidRequestException",
        "NotFoundException" => "ResourceNotFoundException",
        other => other,
    }
}

async fn answer(control: &Control, call: &Call, caller: &Caller) -> Result<Answer, Error> {
    let (operation, body) = (operation(call).unwrap_or_default(), Input::read(&call.body)?);
    let (region, account) = (&control.settings.region, &control.settings.account);
    let arns = format!("arn:{}:xray:{region}:{account}:sampling-rule/", arn::partition(region));
    let members = repeated(async || {
        control.catalog.fresh().await?;
        if operation == "GetSamplingRules" {
            control.authorize(caller, "xray:GetSamplingRules", "*", &Conditions::new())?;
            let stored = control.catalog.read(|it| it.list(&keys::sampling_rules()))?;
            let rules = sampling::in_force(stored.into_iter().map(|it| it.value));
            let records: Vec<_> = rules.iter().map(|rule| rule::record(rule, &arns)).collect();
            return Ok(Members::new().set("SamplingRuleRecords", records));
        }
        let target = Target::read(control, operation, &body, &arns)?;
        target.authorize(caller)?;
        target.perform().await
    });
    Ok(Answer::json(200, members.await?))
}

/// A call about one rule.
struct Target<'a> {
    control: &'a Control,
    operation: &'a str,
    /// What the ARNs of all rules begin with.
    arns: &'a str,
    name: String,
    stored: Option<Stored<SamplingRule>>,
    /// The members of the rule that the call sets.
    fields: Input,
    added_tags: Strings,
    removed_tags: Vec<String>,
}

impl<'a> Target<'a> {
    fn read(
        control: &'a Control,
        operation: &'a str,
        body: &Input,
        arns: &'a str,
    ) -> Result<Self, Error> {
        let fields = match operation {
            "CreateSamplingRule" => body.object("SamplingRule")?,
            "UpdateSamplingRule" => body.object("SamplingRuleUpdate")?,
            _ => None,
        };
        let by_arn = if operation.ends_with("Resource") { "ResourceARN" } else { "RuleARN" };
        let name = rule::name(fields.as_ref().unwrap_or(body), by_arn, arns)?;
        let stored = control.catalog.read(|it| it.get(&keys::sampling_rule(&name)))?;
        let (mut added_tags, mut removed_tags) = (Strings::new(), Vec::new());
        if matches!(operation, "CreateSamplingRule" | "TagResource") {
            for tag in body.objects("Tags")? {
                added_tags.insert(
                    tag.required("Key", "A tag needs a key")?,
                    tag.text("Value")?.unwrap_or_default(),
                );
            }
        } else if operation == "UntagResource" {
            removed_tags = body.texts("TagKeys")?.unwrap_or_default();
        }
        Ok(Self {
            control,
            operation,
            arns,
            name,
            stored,
            fields: fields.unwrap_or_default(),
            added_tags,
            removed_tags,
        })
    }

    fn authorize(&self, caller: &Caller) -> Result<(), Error> {
        let present = self.rule().map(|rule| rule.tags).unwrap_or_default();
        let conditions = tag_conditions::of(&present, &self.added_tags, &self.removed_tags);
        let resource = format!("{}{}", self.arns, self.name);
        let tagging = (!self.added_tags.is_empty()).then_some("TagResource");
        [self.operation].into_iter().chain(tagging).try_for_each(|operation| {
            self.control.authorize(caller, &format!("xray:{operation}"), &resource, &conditions)
        })
    }

    async fn perform(&self) -> Result<Members, Error> {
        let now = self.control.clock.seconds();
        let rule = match self.operation {
            "CreateSamplingRule" => self.create(now).await?,
            "UpdateSamplingRule" => {
                self.write(rule::changed(self.rule()?, &self.fields, now)?).await?
            }
            "DeleteSamplingRule" => self.delete().await?,
            "ListTagsForResource" => {
                return Ok(Members::new().set("Tags", tag_list(&self.rule()?.tags)));
            }
            _ => return self.write(self.rule()?).await.map(|_| Members::new()),
        };
        Ok(Members::new().set("SamplingRuleRecord", rule::record(&rule, self.arns)))
    }

    /// The rule as it is. The default one is stored only once it is changed.
    fn rule(&self) -> Result<SamplingRule, Error> {
        const MISSING: &str = "Sampling rule does not exist";
        match &self.stored {
            Some(stored) => Ok(stored.value.clone()),
            None if self.name == DEFAULT_RULE => Ok(SamplingRule::default()),
            None if self.operation.ends_with("Resource") => Err(Error::not_found(MISSING)),
            None => Err(Error::bad_request(MISSING)),
        }
    }

    async fn create(&self, now: i64) -> Result<SamplingRule, Error> {
        if self.rule().is_ok() {
            return Err(Error::bad_request("Sampling rule already exists"));
        }
        if self.control.catalog.read(|it| it.has_at_least(&keys::sampling_rules(), MAX_RULES)) {
            return Err(told(
                "RuleLimitExceededException",
                format!("There can be at most {MAX_RULES} sampling rules"),
            ));
        }
        self.write(rule::new(self.name.clone(), &self.fields, now)?).await
    }

    async fn delete(&self) -> Result<SamplingRule, Error> {
        let rule = self.rule()?;
        let stored = self.stored.as_ref().filter(|_| self.name != DEFAULT_RULE);
        let stored = stored
            .ok_or_else(|| Error::bad_request("The default sampling rule cannot be deleted"))?;
        self.commit(Edit::new().delete(&keys::sampling_rule(&self.name), stored)).await?;
        Ok(rule)
    }

    /// Stores a rule, with the call's changes of its tags.
    async fn write(&self, mut rule: SamplingRule) -> Result<SamplingRule, Error> {
        rule.tags.extend(self.added_tags.clone());
        rule.tags.retain(|key, _| !self.removed_tags.contains(key));
        if rule.tags.len() > MAX_TAGS {
            return Err(told(
                "TooManyTagsException",
                format!("A rule can have at most {MAX_TAGS} tags"),
            ));
        }
        if let Some(fault) = tag_limits::fault(&rule.tags) {
            return Err(Error::bad_request(fault));
        }
        let key = keys::sampling_rule(&self.name);
        let edit = match &self.stored {
            Some(stored) => Edit::new().update(&key, stored, &rule),
            None => Edit::new().create(&key, &rule),
        };
        self.commit(edit).await.map(|()| rule)
    }

    /// All nodes sample by the change when it returns.
    async fn commit(&self, edit: Edit) -> Result<(), Error> {
        self.control.settle(self.control.catalog.commit(edit).await?).await
    }
}
