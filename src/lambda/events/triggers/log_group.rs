//! Delivers a rule's events to a log group of the cluster.

use super::trigger::Target;
use crate::Services;
use turnpike_catalog::keys;
use turnpike_model::arn;
use turnpike_model::logs::LogGroup;
use turnpike_observe::log_event::{Destination, LogEvent};

impl Target {
    /// The name of the log group that receives the events, if the target is not a function.
    pub fn log_group(&self) -> Option<&str> {
        let is_of_logs = arn::service(&self.function) == Some("logs");
        LogGroup::name_in(&self.function).filter(|name| is_of_logs && LogGroup::is_name(name))
    }
}

/// Queues an event for this node's stream in a group. As at AWS, the group must exist.
pub(super) fn write(services: &Services, group: &str, event: String) -> Result<(), String> {
    if !services.catalog.read(|documents| documents.exists(&keys::log_group(group))) {
        return Err(format!("the log group {group} does not exist"));
    }
    let destination = Destination::new(group.to_owned(), None);
    services.logs.push(LogEvent::new(&destination, services.clock.millis(), event));
    Ok(())
}
