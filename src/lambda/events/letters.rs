//! Sends the outcomes of asynchronous invocations to queues, topics and event buses.

use futures_util::StreamExt;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::unfold;
use serde_json::json;

use crate::{Remote, Services, destination};
use turnpike_functions::{CredentialsOf, Letter, LetterKind};

/// Maximum number of letters that a node sends at a time.
const MAX_SENDING: usize = 16;

/// Sends this node's letters until the node stops.
pub fn run(services: Services) -> LocalBoxFuture<'static, ()> {
    Box::pin(async move {
        let services = &services;
        let letters =
            unfold((), |()| async { Some((services.functions.next_letter().await?, ())) });
        let deliver = |letter: Letter| async move {
            let result = Box::pin(send(services, &letter)).await;
            // The event's task has ended if the node is stopping.
            let _ = letter.sent.send(result);
        };
        letters.for_each_concurrent(MAX_SENDING, deliver).await;
    })
}

async fn send(services: &Services, letter: &Letter) -> Result<(), String> {
    let Letter { destination: arn, function, body, .. } = letter;
    let assumes_role = services.functions.credentials_of() == CredentialsOf::Role;
    let remote = Remote::new(&services.aws, assumes_role.then(|| letter.role.clone()));
    let (outcome, attributes) = match &letter.kind {
        LetterKind::Success => ("Success", &[][..]),
        LetterKind::Failure => ("Failure", &[][..]),
        LetterKind::Dead(attributes) => ("Failure", &attributes[..]),
    };
    let [_, _, "events", region, ..] = arn.split(':').collect::<Vec<_>>()[..] else {
        let sent = destination::send_with(&remote, arn, body, attributes).await;
        return sent.map_err(|failure| failure.message);
    };
    let entry = json!({
        "EventBusName": arn,
        "Source": "lambda",
        "DetailType": format!("Lambda Function Invocation Result - {outcome}"),
        "Resources": [arn, function],
        "Detail": body,
    });
    let response = remote.call("events", region, "PutEvents", json!({"Entries": [entry]})).await;
    match response.map_err(|failure| failure.message)?["Entries"][0]["ErrorCode"].as_str() {
        Some(code) => Err(format!("PutEvents failed: {code}")),
        None => Ok(()),
    }
}
