//! `AWS::CloudFormation::WaitCondition`: waits for signals to a handle, or by `SignalResource`.

use serde_json::Value;

use crate::handler::{Context, Handler, Step};
use crate::signals::Mailbox;
use crate::template::{scalar, text};
use turnpike_control::wire::Error;

/// The longest wait, and that of a condition which names none, in seconds.
const MAX_TIMEOUT: i64 = 43_200;
const DEFAULT_TIMEOUT: i64 = 300;

pub(super) struct WaitCondition;

impl Handler for WaitCondition {
    const NAME: &str = "AWS::CloudFormation::WaitCondition";
    const PROPERTIES: &str = "Count^:int Handle^ Timeout^:int";
    const ATTRIBUTES: &str = "Data";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let (Context { stacks, stack, .. }, policies) = (step.context, step.instance().policies);
        let (mailbox, settings) = match step.properties["Handle"].as_str() {
            Some(url) => (Mailbox::at(stacks, url), &step.properties),
            None => (
                Mailbox::of_resource(stacks, stack, &step.name),
                &policies["CreationPolicy"]["ResourceSignal"],
            ),
        };
        let count = scalar(&settings["Count"]).map_or(Some(1), |count| count.parse::<usize>().ok());
        let timeout =
            scalar(&settings["Timeout"]).map_or(Some(DEFAULT_TIMEOUT), |timeout| seconds(&timeout));
        let (Some(count), Some(timeout @ 0..=MAX_TIMEOUT)) = (count, timeout) else {
            return Err(Error::validation(format!(
                "Count must be a number, and Timeout must not exceed {MAX_TIMEOUT} seconds."
            )));
        };
        let waiting = stacks.store.until(|| {
            let signals = mailbox.read()?.unwrap_or_default();
            if let Some((id, signal)) =
                signals.iter().find(|(_, signal)| signal["Status"] != "SUCCESS")
            {
                let reason = text(&signal["Reason"]);
                return Err(Error::validation(format!(
                    "WaitCondition received failed message: '{reason}' for uniqueId: {id}"
                )));
            }
            match signals.len() {
                received if received >= count => Ok(Some(signals)),
                _ if !step.has_waited(timeout)? => Ok(None),
                received => Err(Error::validation(format!(
                    "WaitCondition timed out. Received {received} conditions when expecting {count}"
                ))),
            }
        });
        let data: Value =
            waiting.await?.into_iter().map(|(id, signal)| (id, signal["Data"].clone())).collect();
        step.set("Data", data.to_string());
        step.made(format!("{}/{}", stack.arn, step.name));
        Ok(())
    }

    async fn delete(_: &Step<'_>) -> Result<(), Error> {
        Ok(())
    }
}

/// Reads a number of seconds, or a duration such as `PT1H30M`.
fn seconds(text: &str) -> Option<i64> {
    let Some(duration) = text.strip_prefix("PT") else { return text.parse().ok() };
    let part = |part: &str| {
        let of_unit = |(unit, factor): (char, i64)| {
            Some(i64::from(part.strip_suffix(unit)?.parse::<u16>().ok()?) * factor)
        };
        [('H', 3600), ('M', 60), ('S', 1)].into_iter().find_map(of_unit)
    };
    duration.split_inclusive(['H', 'M', 'S']).map(part).sum()
}
