//! Domain names by their labels, and what AWS says where there is none.

use turnpike_catalog::{Documents, Stored, keys};
use turnpike_control::wire::Error;
use turnpike_model::rest::DomainName;

/// AWS's message for a domain name that there isn't.
pub(super) const MISSING: &str = "Invalid domain name identifier specified";
/// AWS's words in V2 for what only REST APIs have.
pub(crate) const ONLY_REGIONAL: &str = "Only REGIONAL domain names can be managed through the API Gateway V2 \
                                                    API. For EDGE domain names, please use the API Gateway V1 API. Also \
                                                    note that only REST APIs can be attached to EDGE domain names.";

/// The domain name with a label, which is its name and for private ones the id too; 404 if there is
/// none.
pub(crate) fn find(documents: &Documents<'_>, label: &str) -> Result<Stored<DomainName>, Error> {
    documents.get(&keys::domain_name(label))?.ok_or_else(|| Error::not_found(MISSING))
}
