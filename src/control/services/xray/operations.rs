//! The table of X-Ray's operations. Each is posted to a path with its name.

use super::Target;
use turnpike_control::operations;

operations! {
    CreateSamplingRule: Write, named_rule() => create().await;
    UpdateSamplingRule: Write, named_rule() => update().await;
    DeleteSamplingRule: Write, named_rule() => delete().await;
    GetSamplingRules: Read, account() => list();
    TagResource: Write, named_rule() => retag().await;
    UntagResource: Write, named_rule() => retag().await;
    ListTagsForResource: Read, named_rule() => list_tags();
}
