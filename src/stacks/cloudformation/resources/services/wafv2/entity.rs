//! Web ACLs, rule groups, IP sets and regex pattern sets, whose operations differ only in a noun.

use std::marker::PhantomData;

use serde_json::{Value, json};

use super::super::calls::retag;
use super::super::placement::Local;
use super::super::properties::{merged, name, refusal, set_attributes};
use super::calls::{call, change, read};
use super::members::{DERIVED, to_call, to_property};
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::resources::tags;
use crate::template::{items, listed, members, text};
use turnpike_control::wire::{Error, tag_list};
use turnpike_model::json::take;
use turnpike_model::rest::Strings;
use turnpike_model::waf::{Kind, lowercase_field_names};

/// The scope that only exists outside the cluster.
pub(super) const CLOUDFRONT: &str = "CLOUDFRONT";
/// Maximum length of a name.
const MAX_NAME: usize = 128;
/// The properties that no update call has, although a change does not replace the resource.
const FIXED: [&str; 2] = ["Capacity", "IPAddressVersion"];

/// One of the four types. The constants are those of [`Handler`].
pub(crate) trait Type: 'static {
    const KIND: Kind;
    const NAME: &str;
    const PROPERTIES: &str;
    const ATTRIBUTES: &str = "Arn Id *";
}

/// Rules and a default action.
pub(crate) struct WebAcl;

impl Type for WebAcl {
    const KIND: Kind = Kind::WebAcl;
    const NAME: &str = "AWS::WAFv2::WebACL";
    const PROPERTIES: &str = "ApplicationConfig:json AssociationConfig:json CaptchaConfig:json \
        ChallengeConfig:json CustomResponseBodies:<{Content! ContentType!}> \
        DataProtectionConfig:json DefaultAction!:{Allow:json Block:json} Description \
        MonetizationConfig:json Name OnSourceDDoSProtectionConfig:json Rules:[json] Scope! \
        Tags:tags TokenDomains:[text] VisibilityConfig!:{CloudWatchMetricsEnabled!:bool \
        MetricName! SampledRequestsEnabled!:bool}";
    const ATTRIBUTES: &str = "Arn Capacity Id LabelNamespace *";
}

/// Rules that web ACLs share.
pub(crate) struct RuleGroup;

impl Type for RuleGroup {
    const KIND: Kind = Kind::RuleGroup;
    const NAME: &str = "AWS::WAFv2::RuleGroup";
    const PROPERTIES: &str = "AvailableLabels:[{Name}] Capacity!:int ConsumedLabels:[{Name}] \
        CustomResponseBodies:<{Content! ContentType!}> Description MonetizationConfig:json Name \
        Rules:[json] Scope! Tags:tags VisibilityConfig!:{CloudWatchMetricsEnabled!:bool \
        MetricName! SampledRequestsEnabled!:bool}";
    const ATTRIBUTES: &str = "Arn Id LabelNamespace *";
}

/// CIDR blocks.
pub(crate) struct IpSet;

impl Type for IpSet {
    const KIND: Kind = Kind::IpSet;
    const NAME: &str = "AWS::WAFv2::IPSet";
    const PROPERTIES: &str =
        "Addresses!:[text] Description IPAddressVersion! Name Scope! Tags:tags";
}

/// Regular expressions.
pub(crate) struct PatternSet;

impl Type for PatternSet {
    const KIND: Kind = Kind::RegexPatternSet;
    const NAME: &str = "AWS::WAFv2::RegexPatternSet";
    const PROPERTIES: &str = "Description Name RegularExpressionList!:[text] Scope! Tags:tags";
}

/// The handler of a [`Type`] in the cluster.
pub(crate) struct Entity<T>(PhantomData<T>);

impl<T: Type> Local for Entity<T> {
    const ANY_PROPERTIES: &str = "Name^ Scope!^ Tags:tags *";

    fn fits_outside(step: &Step<'_>) -> Result<bool, Error> {
        Ok(step.text("Scope") == CLOUDFRONT)
    }
}

impl<T: Type> Handler for Entity<T> {
    const NAME: &str = T::NAME;
    const PROPERTIES: &str = T::PROPERTIES;
    const ATTRIBUTES: &str = T::ATTRIBUTES;

    fn check(_: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        if declared.properties["Scope"] != CLOUDFRONT {
            return to_call("", declared.properties).map(drop);
        }
        let why = "the cluster has no CloudFront. Use the scope REGIONAL and associate the web ACL \
            with a stage, or set AWS_ENDPOINT_URL_CLOUDCONTROL on every node to an endpoint that \
            implements Cloud Control";
        Err(refusal(declared, why))
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        create(step, T::KIND).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        write(step, "Delete", &get(step).await?, json!({})).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        actual(step).await.map(Some)
    }
}

/// The end of the type's name, which is also the end of its operations' names.
fn noun<'a>(step: &'a Step<'_>) -> &'a str {
    step.kind.rsplit(':').next().unwrap_or_default()
}

/// The members that identify the resource. Its physical ID is `name|id|scope`.
fn identity(step: &Step<'_>) -> Value {
    ["Name", "Id", "Scope"].into_iter().zip(step.id().split('|')).collect()
}

async fn get(step: &Step<'_>) -> Result<Value, Error> {
    read(step, &format!("Get{}", noun(step)), &identity(step)).await
}

/// Updates or deletes the resource, with the lock token in the response `found`.
async fn write(step: &Step<'_>, verb: &str, found: &Value, mut input: Value) -> Result<(), Error> {
    input["LockToken"] = found["LockToken"].clone();
    change(step, &format!("{verb}{}", noun(step)), &merged(input, &identity(step))).await
}

/// The properties as members of a call, without tags.
fn definition(properties: &Value) -> Result<Value, Error> {
    let mut input = to_call("", properties)?;
    for name in DERIVED.iter().chain(&["Tags"]) {
        take(&mut input, name);
    }
    Ok(input)
}

async fn create(step: &Step<'_>, kind: Kind) -> Result<(), Error> {
    let (name, tags) = (name(step, "Name", MAX_NAME), tags::of(&step.properties));
    let mut input = merged(definition(&step.properties)?, &json!({"Name": name}));
    if !tags.is_empty() {
        input["Tags"] = tag_list(&tags);
    }
    let id = step.create(call(&format!("Create{}", noun(step)), &input), kind.as_str()).await?;
    step.made(format!("{name}|{id}|{}", step.text("Scope")));
    take_results(step).await
}

async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
    let (found, mut input) = (get(step).await?, definition(&step.properties)?);
    let is_changed = definition(old).ok().as_ref() != Some(&input);
    for name in FIXED {
        let wanted = take(&mut input, name);
        if !wanted.is_null() && wanted != found[noun(step)][name] {
            return Err(Error::validation(format!(
                "{name} cannot be changed after creation. To replace the resource, also change \
                 its Name."
            )));
        }
    }
    if is_changed {
        write(step, "Update", &found, input).await?;
    }
    let arn = step.attribute("Arn");
    let set = |tags: &Strings| {
        call("TagResource", &json!({"ResourceARN": arn, "Tags": tag_list(tags)})).into()
    };
    let unset = |keys: &[String]| {
        call("UntagResource", &json!({"ResourceARN": arn, "TagKeys": keys})).into()
    };
    retag(step, old, set, unset).await?;
    take_results(step).await
}

/// Sets the attributes, and warns of the rules that are stored but not enforced.
async fn take_results(step: &Step<'_>) -> Result<(), Error> {
    let found = get(step).await?;
    step.set("Arn", found[noun(step)]["ARN"].clone());
    set_attributes(step, &found[noun(step)], "Capacity Id LabelNamespace");
    let unenforced = items(&found["UnenforcedRules"]);
    if unenforced.is_empty() {
        return Ok(());
    }
    let rule = |it: &Value| format!("{} ({})", text(&it["Rule"]), text(&it["Feature"]));
    let which = match step.secrets().of("Rules").any() {
        true => format!("some rules. Get{} lists them", noun(step)),
        false => format!("these rules: {}", listed(unenforced.iter().map(rule))),
    };
    step.warn(format!("Turnpike does not enforce {which}."));
    Ok(())
}

/// The resource's current properties. One that has not drifted keeps the template's spelling.
async fn actual(step: &Step<'_>) -> Result<Value, Error> {
    let (found, mut declared) = (get(step).await?, definition(&step.properties)?);
    lowercase_field_names(&mut declared);
    let property = |name: &str| match &found[noun(step)][name] {
        value if *value == declared[name] => step.properties[name].clone(),
        value => to_property(name, value),
    };
    let names = members(&declared).map(|(name, _)| name).filter(|name| *name != "Scope");
    let mut all: Value = names.map(|name| (name, property(name))).collect();
    let input = json!({"ResourceARN": step.attribute("Arn")});
    let tags = read(step, "ListTagsForResource", &input).await?;
    all["Tags"] = tags["TagInfoForResource"]["TagList"].clone();
    Ok(all)
}
