//! Keys of web ACLs, of the resources that they reference, and of their associations.
//! They sort before the keys of APIs, so that a restore never serves a stage without its web ACL.

use super::{Key, Prefix, keys};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::waf::{Association, Resource};

keys! {
    /// All resources of a type, which is spelled as in ARNs.
    waf_resources(kind: &str) -> Prefix<Resource> = "acls/resources/{kind}/";
    /// A web ACL, rule group, IP set or regex pattern set.
    waf_resource(kind: &str, id: &str) -> Key<Resource> = "acls/resources/{kind}/{id}";
    /// All associations of stages with web ACLs.
    waf_associations() -> Prefix<Association> = "acls/stages/";
    /// The associations of an API's stages.
    waf_associations_of_api(api: &ApiId) -> Prefix<Association> = "acls/stages/{api}:";
    /// The association of a stage.
    waf_association(api: &ApiId, stage: &StageName) -> Key<Association>
        = "acls/stages/{api}:{stage}";
}

/// Whether a key belongs to a web ACL, a referenced resource or an association.
pub fn is_waf(key: &str) -> bool {
    key.starts_with("acls/")
}
