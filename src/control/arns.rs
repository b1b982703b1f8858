//! Checks that an ARN in a call names a resource of this cluster (docs/aws-compatibility.md#regions).

use super::Control;
use super::wire::Call;
use turnpike_identity::sigv4::ReceivedSignature;
use turnpike_model::arn;

impl Control {
    /// The region that a call is signed for, or the cluster's if it has no signature.
    pub fn region_of(&self, call: &Call) -> String {
        let headers = call.header_pairs();
        let signature = ReceivedSignature::parse(&call.signed(&headers));
        signature.map_or_else(|_| self.settings.region.clone(), |signature| signature.region)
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
