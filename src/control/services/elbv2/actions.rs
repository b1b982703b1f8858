//! Reads, checks and describes the actions of listeners and rules.

use serde_json::{Value, json};

use super::input::{Parameters, invalid, missing, unsupported};
use super::{Target, limits};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::query::Form;
use turnpike_control::wire::{Error, ErrorKind};
use turnpike_model::balancer::{Action, FixedResponse, Forward, Listener, Redirect, WeightedGroup};

const TYPES: [&str; 3] = ["forward", "fixed-response", "redirect"];
const CONTENT_TYPES: &[&str] =
    &["text/plain", "text/css", "text/html", "application/javascript", "application/json"];
/// Maximum length of the body of a fixed response, in bytes.
const MAX_BODY: usize = 1024;
/// Maximum length of a part of a redirect's URL, in bytes.
const MAX_PART: usize = 128;
const MAX_WEIGHT: u32 = 999;
const MAX_ORDER: u32 = 50_000;
const MAX_STICKINESS_SECONDS: u32 = 604_800;

/// Reads the one action in the list `name`, with its order; `None` if the list is empty.
pub(super) fn read(form: &Form, name: &str) -> Result<Option<(Action, Option<u32>)>, Error> {
    let all = form.structures(name);
    for action in &all {
        let kind = action.required("Type")?;
        if !TYPES.contains(&kind) {
            let advice = "Use forward, fixed-response or redirect. To authenticate callers, add an \
                          authorizer to the API.";
            return Err(unsupported(format!("actions of type '{kind:.40}'"), advice));
        }
    }
    let given = match &all[..] {
        [] => return Ok(None),
        [only] => only,
        _ => return Err(told("TooManyActions", format!("{name} must have exactly one action."))),
    };
    let action = match given.text("Type") {
        "forward" => Action::Forward(forward(given)?),
        "redirect" => Action::Redirect(redirect(given)?),
        _ => Action::FixedResponse(fixed_response(given)?),
    };
    Ok(Some((action, given.integer("Order", 1..=MAX_ORDER)?)))
}

fn forward(action: &Form) -> Result<Forward, Error> {
    action.allow_only("Type Order TargetGroupArn ForwardConfig")?;
    if action.flag("ForwardConfig.TargetGroupStickinessConfig.Enabled")? == Some(true) {
        return Err(unsupported(
            "target group stickiness",
            "Disable it. The attribute stickiness.enabled keeps callers on a target within a group.",
        ));
    }
    let tuples = action.structures("ForwardConfig.TargetGroups");
    limits::GROUPS_PER_ACTION.check(tuples.len())?;
    let mut groups: Vec<WeightedGroup> = Vec::new();
    for tuple in &tuples {
        let arn = tuple.required("TargetGroupArn")?;
        if groups.iter().any(|group| group.arn == arn) {
            return Err(invalid(
                "TargetGroupArn",
                arn,
                "an action must not list a target group more than once",
            ));
        }
        let weight = tuple.integer("Weight", 0..=MAX_WEIGHT)?.unwrap_or(1);
        groups.push(WeightedGroup { arn: arn.to_owned(), weight });
    }
    match (action.given("TargetGroupArn"), &groups[..]) {
        (None, []) => return Err(missing("TargetGroupArn or ForwardConfig.TargetGroups")),
        (Some(arn), []) => groups.push(WeightedGroup { arn: arn.to_owned(), weight: 1 }),
        (Some(arn), [only]) if only.arn == arn => {}
        (Some(arn), _) => {
            return Err(invalid(
                "TargetGroupArn",
                arn,
                "ForwardConfig specifies different target groups",
            ));
        }
        (None, _) => {}
    }
    if groups.iter().all(|group| group.weight == 0) {
        return Err(Error::validation("At least one target group must have a weight above 0."));
    }
    let duration = "ForwardConfig.TargetGroupStickinessConfig.DurationSeconds";
    let stickiness_seconds = action.integer(duration, 0..=MAX_STICKINESS_SECONDS)?;
    Ok(Forward { groups, stickiness_seconds })
}

fn fixed_response(action: &Form) -> Result<FixedResponse, Error> {
    action.allow_only("Type Order FixedResponseConfig")?;
    let name = "FixedResponseConfig.StatusCode";
    let text = action.required(name)?;
    let status = text.parse().ok().filter(|status| matches!(status, 200..=299 | 400..=599));
    let content_type = action.choice("FixedResponseConfig.ContentType", CONTENT_TYPES)?;
    Ok(FixedResponse {
        status: status.ok_or_else(|| invalid(name, text, "expected a 2xx, 4xx or 5xx status"))?,
        content_type: content_type.map(str::to_owned),
        body: action.bounded("FixedResponseConfig.MessageBody", MAX_BODY)?,
    })
}

fn redirect(action: &Form) -> Result<Redirect, Error> {
    action.allow_only("Type Order RedirectConfig")?;
    let name = "RedirectConfig.StatusCode";
    let status = action.choice(name, &["HTTP_301", "HTTP_302"])?.ok_or_else(|| missing(name))?;
    let protocol = action.choice("RedirectConfig.Protocol", &["HTTP", "HTTPS", "#{protocol}"])?;
    let port = match action.text("RedirectConfig.Port") {
        "#{port}" => None,
        _ => action.port("RedirectConfig.Port")?,
    };
    let is_of_host = |byte: &u8| byte.is_ascii_alphanumeric() || b".-_".contains(byte);
    let host = url_part(action, "RedirectConfig.Host", &["#{host}"], is_of_host)?;
    let keywords = ["#{host}", "#{port}", "#{path}", "#{protocol}", "#{query}"];
    let path = url_part(action, "RedirectConfig.Path", &keywords[..3], u8::is_ascii_graphic)?;
    if let Some(path) = path.filter(|path| !path.starts_with('/')) {
        return Err(invalid("RedirectConfig.Path", path, "must start with /"));
    }
    let query = url_part(action, "RedirectConfig.Query", &keywords, u8::is_ascii_graphic)?;
    Ok(Redirect {
        status: if status == "HTTP_301" { 301 } else { 302 },
        protocol: protocol.unwrap_or("#{protocol}").to_owned(),
        host: host.unwrap_or("#{host}").to_owned(),
        port: port.map_or_else(|| "#{port}".to_owned(), |port| port.to_string()),
        path: path.unwrap_or("/#{path}").to_owned(),
        // An empty query drops the request's query.
        query: query.or(action.get("RedirectConfig.Query")).unwrap_or("#{query}").to_owned(),
    })
}

/// Reads a part of a redirect's URL, which consists of `keywords` and allowed bytes.
fn url_part<'f>(
    action: &'f Form,
    name: &str,
    keywords: &[&str],
    is_allowed: impl Fn(&u8) -> bool,
) -> Result<Option<&'f str>, Error> {
    let Some(text) = action.bounded(name, MAX_PART)? else { return Ok(None) };
    let rest = keywords.iter().fold(text, |text, keyword| text.replace(keyword, "x"));
    if rest.contains("#{") || !rest.as_bytes().iter().all(is_allowed) {
        let expected = format!(
            "expected only characters that are valid in this part of a URL, or {}",
            keywords.join(", ")
        );
        return Err(invalid(name, action.text(name), expected));
    }
    Ok(action.given(name))
}

/// Checks that an action suits a listener.
pub(super) fn check(action: &Action, listener: &Listener) -> Result<(), Error> {
    let problem = match action {
        Action::Forward(_) => return Ok(()),
        _ if !listener.protocol.is_http() => {
            "A listener of a network load balancer can only forward."
        }
        Action::Redirect(to) if to.protocol == "HTTP" && listener.protocol.is_secure() => {
            "An HTTPS listener cannot redirect to HTTP."
        }
        Action::Redirect(to)
            if ["#{protocol}", listener.protocol.as_str()].contains(&&*to.protocol)
                && ["#{port}", &listener.port.to_string()].contains(&&*to.port)
                && (&*to.host, &*to.path) == ("#{host}", "/#{path}") =>
        {
            "The redirect would loop. Change its protocol, host, port or path."
        }
        Action::Redirect(_) | Action::FixedResponse(_) => return Ok(()),
    };
    Err(told("InvalidLoadBalancerAction", problem))
}

impl Target<'_> {
    /// Checks that an action's target groups exist and suit a listener. The edit relies on them.
    pub(super) fn rely_on_groups(
        &self,
        action: &Action,
        listener: &Listener,
    ) -> Result<Edit, Error> {
        let rely = |group: &WeightedGroup| {
            let found = self.group(&group.arn).map_err(|error| match error.kind() {
                ErrorKind::NotFound => error.missing_reference(),
                _ => error,
            })?;
            let (name, protocol) = (&found.value.name, found.value.protocol);
            if protocol.is_http() != listener.protocol.is_http() {
                let message = format!(
                    "A {} listener cannot forward to the {protocol} target group '{name}'. HTTP \
                     and HTTPS listeners require HTTP or HTTPS target groups; TCP and TLS \
                     listeners require TCP or TLS target groups.",
                    listener.protocol
                );
                return Err(told("IncompatibleProtocols", message));
            }
            self.refuse_owned(&found.value)?;
            Ok(Edit::new().rely_on(&keys::target_group(name), &found))
        };
        action.groups().iter().map(rely).collect()
    }
}

/// Describes an action as a list of one.
pub(super) fn show(action: &Action, order: Option<u32>) -> Value {
    let tuple = |it: &WeightedGroup| json!({"TargetGroupArn": it.arn, "Weight": it.weight});
    let mut shown = match action {
        Action::Forward(Forward { groups, stickiness_seconds }) => json!({
            "Type": "forward",
            "TargetGroupArn": groups.first().filter(|_| groups.len() == 1).map(|it| &it.arn),
            "ForwardConfig": {
                "TargetGroups": groups.iter().map(tuple).collect::<Value>(),
                "TargetGroupStickinessConfig":
                    {"Enabled": false, "DurationSeconds": stickiness_seconds},
            },
        }),
        Action::FixedResponse(response) => json!({
            "Type": "fixed-response",
            "FixedResponseConfig": {
                "StatusCode": response.status.to_string(),
                "ContentType": response.content_type,
                "MessageBody": response.body,
            },
        }),
        Action::Redirect(to) => json!({
            "Type": "redirect",
            "RedirectConfig": {
                "StatusCode": format!("HTTP_{}", to.status),
                "Protocol": to.protocol,
                "Host": to.host,
                "Port": to.port,
                "Path": to.path,
                "Query": to.query,
            },
        }),
    };
    shown["Order"] = order.into();
    json!([shown])
}
