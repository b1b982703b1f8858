//! The regions of calls and new resources, and the check that an ARN in a call names a resource of
//! this cluster (docs/aws-compatibility.md#regions).

use super::Control;
use super::wire::Call;
use turnpike_identity::sigv4::ReceivedSignature;
use turnpike_model::arn;

impl Control {
    /// The header in which a stack's calls, which have no signature, name their region.
    pub const REGION_HEADER: &str = "x-turnpike-region";

    /// The region that a call is signed for, or the cluster's if it names none.
    pub fn region_of(&self, call: &Call) -> String {
        let headers = call.header_pairs();
        let signature = ReceivedSignature::parse(&call.signed(&headers));
        let unsigned = call.header(Self::REGION_HEADER).unwrap_or(&self.settings.region);
        signature.map_or_else(|_| unsigned.to_owned(), |signature| signature.region)
    }

    /// Returns `true` if new resources can be in a region.
    pub fn serves_region(&self, region: &str) -> bool {
        let own = &self.settings.region;
        let is_valid = arn::is_region(region) && arn::partition(region) == arn::partition(own);
        region == own || (self.settings.follows_regions && is_valid)
    }

    /// The region of the resources that a call creates.
    pub fn region_for(&self, call: &Call) -> String {
        self.home_of(call).unwrap_or_else(|| self.settings.region.clone())
    }

    /// The region to store with a resource that a call creates. Returns `None` if all resources are
    /// in the cluster's region.
    pub fn home_of(&self, call: &Call) -> Option<String> {
        let called = self.settings.follows_regions.then(|| self.region_of(call))?;
        Some(if self.serves_region(&called) { called } else { self.settings.region.clone() })
    }

    /// Returns `true` if an ARN has the cluster's account or none, and the region of the cluster or
    /// the call. Clients that build ARNs themselves use the region that they sign for.
    pub fn is_local(&self, call: &Call, text: &str) -> bool {
        let ["arn", partition, _, region, account, _] = text.splitn(6, ':').collect::<Vec<_>>()[..]
        else {
            return false;
        };
        (account.is_empty() || account == self.settings.account)
            && (region == self.settings.region || region == self.region_of(call))
            && arn::is_partition_of(partition, region)
    }
}
