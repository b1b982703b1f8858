//! The feed of log events: the node searches the groups, and sends only the events that are new.

use std::rc::Rc;

use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use super::guard::Context;
use crate::feeds::Messages;
use crate::log_tail::{self, Batch, Page, Tail};
use turnpike_catalog::{Edit, Witness};
use turnpike_control::wire::{Call, Error};

/// Maximum number of groups of a feed, each of which holds a page of events. A stage has two.
const MAX_GROUPS: usize = 2;
/// Maximum number of events that a feed remembers in order not to repeat them.
const MAX_REMEMBERED: usize = 100_000;

/// The events of each `group` from its `start` on that match `filter`.
pub(super) fn feed(context: Context) -> Result<Messages, Error> {
    let (groups, starts) = (context.call.parameters("group"), context.call.parameters("start"));
    let starts: Vec<i64> = starts.iter().filter_map(|start| start.parse().ok()).collect();
    if !(1..=MAX_GROUPS).contains(&groups.len()) || starts.len() != groups.len() {
        return Err(Error::bad_request(format!(
            "Expected 1 to {MAX_GROUPS} `group` parameters, each with a `start` in \
             milliseconds since 1970."
        )));
    }
    let filter = context.call.parameter("filter");
    let tail = Tail::new(groups.into_iter().zip(starts), filter, context.shared.clock.clone());
    let messages = stream::try_unfold((context, tail, None), async |(context, mut tail, last)| {
        let batch = next(&context, &mut tail, last).await?;
        Ok(Some((json!(batch).to_string(), (context, tail, Some(batch.missing_nodes)))))
    });
    Ok(messages.boxed_local())
}

/// Waits for new events, or for other missing nodes than the `last` message has reported.
async fn next(context: &Context, tail: &mut Tail, last: Option<Vec<u64>>) -> Result<Batch, Error> {
    loop {
        if last.is_some() {
            if tail.is_at_end() {
                tokio::time::sleep(log_tail::INTERVAL).await;
            }
            context.check_again().await?;
        }
        if tail.remembered() > MAX_REMEMBERED {
            return Err(Error::limit_exceeded("Too many events for a feed. Use a filter."));
        }
        let batch = tail.next(async |input| search(context, &input).await).await?;
        if !batch.events.is_empty() || last.as_ref() != Some(&batch.missing_nodes) {
            return Ok(batch);
        }
    }
}

/// Calls `FilterLogEvents` with the permissions of the feed's caller.
async fn search(Context { shared, call, .. }: &Context, input: &Value) -> Result<Page, Error> {
    let caller = shared.control.authenticate(call)?;
    let mut headers = vec![("x-amz-target".to_owned(), log_tail::OPERATION.to_owned())];
    // Policies may have conditions on these.
    let is_kept = |name: &str| matches!(name, "user-agent" | "referer");
    headers.extend(call.headers.iter().filter(|(name, _)| is_kept(name)).cloned());
    let (method, path, body) = ("POST".to_owned(), "/".to_owned(), input.to_string().into());
    let call = Call { method, path, query: String::new(), headers, body, ..**call };
    match shared.control.serve_for(&call, caller, Rc::new(NoCommits)).await {
        Ok(answer) => serde_json::from_slice(&answer.body).map_err(|_| Error::internal()),
        // A group is created with its first event.
        Err(error) if error.parts().1.ends_with("NotFoundException") => Ok(Page::default()),
        Err(error) => Err(error),
    }
}

/// The witness of a call that only reads.
struct NoCommits;

impl Witness for NoCommits {
    fn record(&self, _: &Edit) -> Edit {
        Edit::new()
    }

    fn committed(&self) {}
}
