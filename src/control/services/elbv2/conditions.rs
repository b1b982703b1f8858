//! Reads and describes the conditions of rules.

use serde_json::{Value, json};

use super::input::{Parameters, invalid, missing, parsed, unsupported};
use super::limits::CONDITION_VALUES;
use turnpike_control::wire::Error;
use turnpike_control::wire::query::Form;
use turnpike_model::balancer::{Condition, QueryPair};

/// Each field of a condition, with the member that configures it.
const FIELDS: [(&str, &str); 6] = [
    ("path-pattern", "PathPatternConfig"),
    ("host-header", "HostHeaderConfig"),
    ("http-header", "HttpHeaderConfig"),
    ("http-request-method", "HttpRequestMethodConfig"),
    ("query-string", "QueryStringConfig"),
    ("source-ip", "SourceIpConfig"),
];
/// The fields whose values can also be directly in `Values`.
const WITH_SHORT_FORM: [&str; 2] = ["path-pattern", "host-header"];
/// Maximum length of the name of a header or a method, in bytes.
const MAX_NAME: usize = 40;

/// Reads a call's conditions; none if it has none.
pub(super) fn read(form: &Form) -> Result<Vec<Condition>, Error> {
    let (mut conditions, mut count) = (Vec::new(), 0);
    for given in form.items("Conditions", CONDITION_VALUES.max)? {
        let (field, values) = field_and_values(&given)?;
        count += values.len();
        CONDITION_VALUES.check(count)?;
        conditions.push(match field {
            "path-pattern" => Condition::PathPattern(each(field, &values)?),
            "host-header" => Condition::HostHeader(each(field, &values)?),
            "source-ip" => Condition::SourceIp(each(field, &values)?),
            "http-header" => {
                Condition::HttpHeader { name: header_name(&given)?, values: each(field, &values)? }
            }
            "query-string" => {
                Condition::QueryString(values.iter().map(query_pair).collect::<Result<_, _>>()?)
            }
            _ => Condition::HttpRequestMethod(values.iter().map(method).collect::<Result<_, _>>()?),
        });
    }
    Ok(conditions)
}

fn field_and_values(condition: &Form) -> Result<(&'static str, Vec<Form>), Error> {
    if condition.pairs().any(|(key, value)| key.contains("RegexValues") && !value.is_empty()) {
        let advice = "Use Values with the wildcards * and ?.";
        return Err(unsupported("regular expressions in conditions", advice));
    }
    let name = condition.choice("Field", &FIELDS.map(|(field, _)| field))?;
    let found = FIELDS.into_iter().find(|(field, _)| Some(*field) == name);
    let (field, config) = found.ok_or_else(|| missing("Field"))?;
    let short_form = if WITH_SHORT_FORM.contains(&field) { "Values" } else { "" };
    condition.allow_only(&format!("Field {config} {short_form}"))?;
    let name = format!("{config}.Values");
    let (long, short) = (condition.list(&name), condition.list("Values"));
    // A client may send back both forms, as it received them.
    match (long.is_empty(), short.is_empty()) {
        (true, true) => Err(missing(&name)),
        (true, false) => Ok((field, condition.structures("Values"))),
        (false, false) if long != short => {
            Err(Error::validation(format!("Specify either Values or {name}, not both.")))
        }
        (false, _) => Ok((field, condition.structures(&name))),
    }
}

fn each<T>(field: &str, values: &[Form]) -> Result<Vec<T>, Error>
where
    T: TryFrom<String, Error = &'static str>,
{
    let value = |it: &Form| match it.text("") {
        "" => Err(invalid(field, "", "must not be empty")),
        text => parsed(field, text),
    };
    values.iter().map(value).collect()
}

fn header_name(condition: &Form) -> Result<String, Error> {
    let parameter = "HttpHeaderConfig.HttpHeaderName";
    let name = condition.bounded(parameter, MAX_NAME)?.ok_or_else(|| missing(parameter))?;
    match http::HeaderName::try_from(&name) {
        Ok(header) if header == http::header::HOST => {
            Err(invalid(parameter, &name, "use a host-header condition instead"))
        }
        Ok(_) if !name.contains('*') => Ok(name),
        _ => Err(invalid(parameter, &name, "expected a header name without wildcards")),
    }
}

fn query_pair(pair: &Form) -> Result<QueryPair, Error> {
    let key = pair.given("Key").map(|key| parsed("Key", key)).transpose()?;
    Ok(QueryPair { key, value: parsed("Value", pair.required("Value")?)? })
}

fn method(value: &Form) -> Result<String, Error> {
    let name = value.text("");
    let is_allowed = |byte: u8| byte.is_ascii_uppercase() || b"-_".contains(&byte);
    match (1..=MAX_NAME).contains(&name.len()) && name.bytes().all(is_allowed) {
        true => Ok(name.to_owned()),
        false => Err(invalid("http-request-method", name, "expected an uppercase method name")),
    }
}

/// Describes a condition.
pub(super) fn show(condition: &Condition) -> Value {
    let pair = |it: &QueryPair| json!({"Key": it.key, "Value": it.value});
    let [path, host, header, method, query, source] = FIELDS;
    let ((field, member), config) = match condition {
        Condition::PathPattern(values) => (path, json!({"Values": values})),
        Condition::HostHeader(values) => (host, json!({"Values": values})),
        Condition::HttpHeader { name, values } => {
            (header, json!({"HttpHeaderName": name, "Values": values}))
        }
        Condition::HttpRequestMethod(values) => (method, json!({"Values": values})),
        Condition::QueryString(pairs) => {
            (query, json!({"Values": pairs.iter().map(pair).collect::<Value>()}))
        }
        Condition::SourceIp(values) => (source, json!({"Values": values})),
    };
    let short_form = WITH_SHORT_FORM.contains(&field).then(|| &config["Values"]);
    json!({"Field": field, "Values": short_form, member: config})
}
