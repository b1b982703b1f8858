//! Keys of the records of migrations. `source` names an account and a region.

use super::{Key, Prefix, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};

keys! {
    /// All records of the resources that were copied from a source.
    migration_records<T>(source: &str) -> Prefix<T> = "migrations/{source}/records/";
    /// The record of one resource.
    migration_record<T>(source: &str, name: &str) -> Key<T> = "migrations/{source}/records/{name}";
    /// The usage that was imported for an API key in one month.
    imported_usage<T>(source: &str, plan: &UsagePlanId, key: &ApiKeyId, month: &str) -> Key<T>
        = "migrations/{source}/usage/{plan}/{key}/{month}";
}
