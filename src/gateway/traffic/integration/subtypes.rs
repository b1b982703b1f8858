//! The input of the operations that HTTP APIs call by a subtype, made of mapped texts.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use turnpike_aws::client::Input;
use turnpike_model::http::Subtype;

/// Maximum number of members of a list or map in a form. SQS takes far fewer.
const MAX_MEMBERS: usize = 100;

/// Parameters by name; none is empty.
type Parameters<'a> = [(&'a str, Vec<u8>)];

/// The service that a subtype calls, and its input. The error names the parameter that is missing
/// or can't be read.
pub fn subtype_input<'a>(
    subtype: Subtype,
    parameters: &Parameters<'a>,
) -> Result<(&'static str, Input), &'a str> {
    if let Some(missing) = subtype.required().iter().find(|name| find(parameters, name).is_none()) {
        return Err(missing);
    }
    let action = subtype.as_str().rsplit('-').next().unwrap_or_default();
    Ok(match subtype {
        Subtype::SendMessage
        | Subtype::ReceiveMessage
        | Subtype::DeleteMessage
        | Subtype::PurgeQueue => {
            let mut form = Vec::new();
            for (name, value) in parameters {
                add_to_form(&mut form, name, value).ok_or(*name)?;
            }
            ("sqs", Input::Form(action, form))
        }
        Subtype::PutEvents => (
            "events",
            Input::Json(action, json!({"Entries": [object(parameters, str::to_owned)?]})),
        ),
        Subtype::PutRecord => ("kinesis", Input::Json(action, object(parameters, str::to_owned)?)),
        Subtype::StartExecution | Subtype::StartSyncExecution | Subtype::StopExecution => {
            let in_camel_case = |name: &str| name[..1].to_ascii_lowercase() + &name[1..];
            ("states", Input::Json(action, object(parameters, in_camel_case)?))
        }
        Subtype::GetConfiguration => ("appconfig", configuration(parameters)),
    })
}

fn find(parameters: &Parameters<'_>, wanted: &str) -> Option<String> {
    let (_, value) = parameters.iter().find(|(name, _)| *name == wanted)?;
    Some(String::from_utf8_lossy(value).into_owned())
}

fn object<'a>(parameters: &Parameters<'a>, spell: fn(&str) -> String) -> Result<Value, &'a str> {
    let entry =
        |(name, value): &(&'a str, Vec<u8>)| Ok((spell(name), member(name, value).ok_or(*name)?));
    parameters.iter().map(entry).collect::<Result<Map<_, _>, _>>().map(Value::Object)
}

fn member(name: &str, value: &[u8]) -> Option<Value> {
    let text = str::from_utf8(value).ok();
    Some(match name {
        "Data" => BASE64.encode(value).into(),
        "Resources" => list(text?)?.into(),
        "Time" => match OffsetDateTime::parse(text?, &Rfc3339) {
            Ok(time) => time.unix_timestamp().into(),
            Err(_) => Value::Number(text?.parse().ok()?),
        },
        _ => text?.into(),
    })
}

/// A list in JSON, or with commas between its members.
fn list(text: &str) -> Option<Vec<String>> {
    let members: Vec<String> = match text.starts_with('[') {
        true => serde_json::from_str(text).ok()?,
        false => text.splitn(MAX_MEMBERS + 1, ',').map(|member| member.trim().to_owned()).collect(),
    };
    (members.len() <= MAX_MEMBERS).then_some(members)
}

/// SQS numbers the members of lists and maps, under the singular of their name.
fn add_to_form(form: &mut Vec<(String, String)>, name: &str, value: &[u8]) -> Option<()> {
    let (text, each) = (str::from_utf8(value).ok()?, name.trim_end_matches('s'));
    if name.ends_with("AttributeNames") {
        form.extend((1..).zip(list(text)?).map(|(at, member)| (format!("{each}.{at}"), member)));
    } else if name.ends_with("Attributes") {
        let attributes = serde_json::from_str::<Map<String, Value>>(text).ok();
        for (at, (name, attribute)) in (1..).zip(attributes.filter(|all| all.len() <= MAX_MEMBERS)?)
        {
            form.push((format!("{each}.{at}.Name"), name));
            for member in ["DataType", "StringValue", "BinaryValue"] {
                if let Some(value) = attribute.get(member) {
                    form.push((format!("{each}.{at}.Value.{member}"), value.as_str()?.to_owned()));
                }
            }
        }
    } else {
        form.push((name.to_owned(), text.to_owned()));
    }
    Some(())
}

fn configuration(parameters: &Parameters<'_>) -> Input {
    let [application, environment, configuration] = ["Application", "Environment", "Configuration"]
        .map(|name| {
            utf8_percent_encode(&find(parameters, name).unwrap_or_default(), NON_ALPHANUMERIC)
                .to_string()
        });
    let query =
        [("client_id", "ClientId"), ("client_configuration_version", "ClientConfigurationVersion")];
    Input::Get(
        format!(
            "applications/{application}/environments/{environment}/configurations/{configuration}"
        ),
        query
            .iter()
            .filter_map(|(key, name)| Some(((*key).to_owned(), find(parameters, name)?)))
            .collect(),
    )
}
