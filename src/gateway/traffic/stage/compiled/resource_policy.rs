//! The resource policy of a REST API.

use turnpike_identity::policy::ResourcePolicy;
use turnpike_model::rest::RestApi;

/// The resource policy of an API, or why it can't be read; then nobody may call the API.
pub struct CompiledPolicy(pub Result<ResourcePolicy, String>);

impl CompiledPolicy {
    /// Compiles the policy of an API. None if it has none.
    pub(super) fn compile(api: &RestApi) -> Option<Self> {
        let text = api.policy.as_deref().filter(|text| !text.trim().is_empty())?;
        let parsed = ResourcePolicy::of_api(text, api.id.as_str());
        Some(Self(parsed.map_err(|error| error.to_string())))
    }
}
