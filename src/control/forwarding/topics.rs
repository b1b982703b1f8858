//! SNS subscriptions of the cluster's functions. The emulator gets the queue of a bridge instead, and
//! responses show the function. A trigger's target has its subscription's ID.

use serde_json::Value;

use crate::exchange::{Exchange, whole};
use crate::needs::Need;
use crate::wire::Response;
use turnpike_aws::protocol::xml::{self, Element};
use turnpike_catalog::Edit;
use turnpike_control::wire::query::Form;
use turnpike_control::wire::{Call, Error};
use turnpike_events::triggers::{QUEUE_PREFIX, Target, Trigger, is_bridge};
use turnpike_lambda::bridges::{Bridges, part};
use turnpike_mapping::query::{self, Query};
use turnpike_model::json::scalar;

/// Maximum length of a redrive policy, which has only an ARN, in bytes.
const MAX_REDRIVE_POLICY: usize = 4096;

pub(crate) async fn forward(exchange: &Exchange<'_>, action: &str) -> Result<Response, Error> {
    let (form, bridges) = (parameters(&exchange.call), exchange.bridges());
    match action {
        "Subscribe" => subscribe(exchange, form).await,
        "SetSubscriptionAttributes" => {
            let found = find(&bridges, form.text("SubscriptionArn")).await?;
            let Some((id, mut trigger)) = found else { return exchange.forward().await };
            let attribute = (form.text("AttributeName"), form.text("AttributeValue"));
            apply(exchange, &mut trigger.targets[0], attribute).await?;
            let response = exchange.forward().await?;
            if response.status.is_success() {
                bridges.store(&id, &trigger, Edit::new()).await?;
            }
            Ok(response)
        }
        "Unsubscribe" | "DeleteTopic" => {
            let found = find(&bridges, form.text("SubscriptionArn")).await?;
            let ids = match action {
                "Unsubscribe" => Vec::from_iter(found.map(|(id, _)| id)),
                _ => bridges.trigger_ids(&prefix(form.text("TopicArn"))),
            };
            let response = exchange.forward().await?;
            // An emulator loses its topics when it restarts.
            if response.status.is_success() || response.status == 404 {
                bridges.close(ids).await?;
            }
            Ok(response)
        }
        "GetSubscriptionAttributes" | "ListSubscriptions" | "ListSubscriptionsByTopic" => {
            exchange.control.catalog.fresh().await?;
            exchange.forward_and_edit(|root| restore(&bridges, root)).await
        }
        _ => exchange.forward().await,
    }
}

/// The parameters of a call as they were authorized. `Form::read` would find more after a semicolon.
fn parameters(call: &Call) -> Form {
    let mut form = Form::default();
    for text in [&call.query, str::from_utf8(&call.body).unwrap_or_default()] {
        Query::of_http_api(text).iter().for_each(|(name, value)| form.set(name.to_owned(), value));
    }
    form
}

/// The start of the IDs of a topic's triggers, by the ARN of the topic or a subscription. The ARN may
/// have the cluster's account or the emulator's.
fn prefix(arn: &str) -> String {
    let field = |at| arn.split(':').nth(at).unwrap_or_default();
    format!("topic{}", part(&format!("{} {}", field(3), field(5))))
}

/// The trigger of a subscription, with its ID.
async fn find(
    bridges: &Bridges<'_>,
    subscription: &str,
) -> Result<Option<(String, Trigger)>, Error> {
    bridges.control.catalog.fresh().await?;
    let is_meant = |target: &Target| subscription.rsplit(':').next() == Some(&target.id);
    for id in bridges.trigger_ids(&prefix(subscription)) {
        if let Some(trigger) = bridges.trigger(&id)?.filter(|it| it.targets.iter().any(is_meant)) {
            return Ok(Some((id, trigger)));
        }
    }
    Ok(None)
}

fn invalid(why: impl std::fmt::Display) -> Error {
    Error::told(400, "InvalidParameter", format!("Invalid parameter: {why}"))
}

async fn subscribe(exchange: &Exchange<'_>, mut form: Form) -> Result<Response, Error> {
    let (function, bridges) = (form.text("Endpoint").to_owned(), exchange.bridges());
    if is_bridge(&function) {
        return Err(invalid("the endpoint is the queue of a bridge. Name the function instead"));
    } else if form.text("Protocol") != "lambda" || !exchange.needs_bridge(&function) {
        return send(exchange, &form).await;
    }
    // As at AWS, the permission may be added later.
    exchange.invoke(&function, None, None).await.map_err(invalid)?;
    let id = prefix(form.text("TopicArn")) + &part(&function);
    exchange.control.catalog.fresh().await?;
    let existing = bridges.trigger(&id)?.and_then(|mut it| it.targets.pop());
    let is_new = existing.is_none();
    let mut target = existing.unwrap_or(Target { function, ..Target::default() });
    for (name, key) in form.pairs() {
        if let Some(entry) = name.strip_suffix(".key") {
            apply(exchange, &mut target, (key, form.text(&format!("{entry}.value")))).await?;
        }
    }
    bridges.check_room(usize::from(is_new))?;
    form.set("Endpoint".to_owned(), target.queue.insert(bridges.create_queue(&id).await?));
    form.set("Protocol".to_owned(), "sqs");
    let mut response = send(exchange, &form).await?;
    let subscription =
        xml::text(&String::from_utf8_lossy(&whole(&mut response).await?), "SubscriptionArn");
    if let Some((topic, own)) = subscription.as_ref().and_then(|arn| arn.rsplit_once(':')) {
        let targets = vec![Target { id: own.to_owned(), ..target }];
        bridges
            .store(&id, &Trigger { source: topic.to_owned(), schedule: None, targets }, Edit::new())
            .await?;
    } else if is_new {
        bridges.delete_queue(&id).await;
    }
    Ok(response)
}

/// Sends the parameters as the node has read them, and asks for XML.
async fn send(exchange: &Exchange<'_>, form: &Form) -> Result<Response, Error> {
    let mut body = String::new();
    form.pairs().for_each(|(name, value)| query::append(&mut body, name, value));
    let headers =
        vec![("content-type".to_owned(), turnpike_aws::protocol::query::CONTENT_TYPE.to_owned())];
    exchange
        .send(&Call {
            method: "POST".to_owned(),
            path: "/".to_owned(),
            headers,
            body: body.into(),
            ..Call::default()
        })
        .await
}

/// Applies an attribute of a subscription, unless the emulator does.
async fn apply(
    exchange: &Exchange<'_>,
    target: &mut Target,
    (name, value): (&str, &str),
) -> Result<(), Error> {
    if name == "RawMessageDelivery" && value.eq_ignore_ascii_case("true") {
        return Err(invalid("Delivery protocol [lambda] does not support raw message delivery."));
    } else if name != "RedrivePolicy" {
        return Ok(());
    } else if value.len() > MAX_REDRIVE_POLICY {
        return Err(invalid(format!("RedrivePolicy must not exceed {MAX_REDRIVE_POLICY} bytes")));
    }
    let policy: Value = serde_json::from_str(value).unwrap_or_default();
    target.dead_letters = scalar(&policy["deadLetterTargetArn"]);
    let Some(queue) = &target.dead_letters else { return Ok(()) };
    let is_near = queue.split(':').nth(3) == Some(&exchange.service.region);
    if !target.has_valid_dead_letters() || is_bridge(queue) || !is_near {
        return Err(invalid("deadLetterTargetArn must be an SQS queue in the topic's region"));
    }
    Need::new("sqs", "SendMessage", queue.rsplit(':').next().map(|it| it.to_owned().into()))
        .check(exchange)
        .await
}

/// Shows the function of each bridged subscription. The XML reader's limit bounds the recursion.
fn restore(bridges: &Bridges<'_>, element: &mut Element<'_>) -> Result<(), Error> {
    let id = member(element, "Endpoint").and_then(|it| it.split(QUEUE_PREFIX).nth(1));
    let trigger = id.map_or(Ok(None), |id| bridges.trigger(id))?;
    for target in trigger.unwrap_or_default().targets {
        for (name, value) in [("Endpoint", target.function), ("Protocol", "lambda".to_owned())] {
            if let Some(shown) = member(element, name) {
                *shown = value;
            }
        }
    }
    element.children.iter_mut().try_for_each(|child| restore(bridges, child))
}

/// The text of a structure's member, or of a map's entry.
fn member<'e>(element: &'e mut Element<'_>, name: &str) -> Option<&'e mut String> {
    let found =
        element.children.iter_mut().find(|it| it.text_of("key").unwrap_or(it.name) == name)?;
    let Element { text, children, .. } = found;
    Some(children.iter_mut().find(|it| it.name == "value").map_or(text, |value| &mut value.text))
}
