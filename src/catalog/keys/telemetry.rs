//! Keys of log groups, their streams, and sampling rules.

use super::{Key, Prefix, keys};
use turnpike_model::logs::{LogGroup, StreamRecord};
use turnpike_model::sampling::SamplingRule;

keys! {
    /// All log groups.
    log_groups() -> Prefix<LogGroup> = "loggroups/";
    /// A log group.
    log_group(name: &str) -> Key<LogGroup> = "loggroups/{name}";
    /// The streams that clients have created in a group.
    log_streams(group: &str) -> Prefix<StreamRecord> = "loggroups/{group}/streams/";
    /// One of them.
    log_stream(group: &str, name: &str) -> Key<StreamRecord> = "loggroups/{group}/streams/{name}";
    /// The deleted streams of a group, whose events may still be in files.
    deleted_log_streams(group: &str) -> Prefix<StreamRecord> = "loggroups/{group}/deleted/";
    /// One of them.
    deleted_log_stream(group: &str, name: &str) -> Key<StreamRecord>
        = "loggroups/{group}/deleted/{name}";
    /// All sampling rules.
    sampling_rules() -> Prefix<SamplingRule> = "samplingrules/";
    /// A sampling rule.
    sampling_rule(name: &str) -> Key<SamplingRule> = "samplingrules/{name}";
}
