//! The table of STS's operations. The operations on roles admit every caller, because the role's trust
//! policy decides.

use super::Target;
use turnpike_control::Callers::{Signed, WithToken};
use turnpike_control::Consistency::Local;
use turnpike_control::operations;

operations! {
    GetCallerIdentity: Read, nothing() "", callers: Signed, consistency: Local
        => get_caller_identity();
    GetAccessKeyInfo: Read, account() "AccessKeyId", consistency: Local => get_access_key_info();
    DecodeAuthorizationMessage: Read, account() "EncodedMessage", consistency: Local
        => decode_authorization_message();
    GetSessionToken: Write, nothing() "DurationSeconds SerialNumber TokenCode MinimumSessionTokenSize",
        callers: Signed, consistency: Local => get_session_token();
    GetFederationToken: Write, federated_user() "Name Policy PolicyArns DurationSeconds Tags MinimumSessionTokenSize",
        consistency: Local => get_federation_token();
    AssumeRole: Write, nothing()
        "RoleArn RoleSessionName PolicyArns Policy DurationSeconds Tags TransitiveTagKeys ExternalId SerialNumber TokenCode SourceIdentity ProvidedContexts MinimumSessionTokenSize",
        callers: Signed, consistency: Local => assume_role();
    AssumeRoleWithSAML: Write, nothing() "", callers: Signed, consistency: Local
        => assume_role_with_saml();
    AssumeRoleWithWebIdentity: Write, nothing()
        "RoleArn RoleSessionName WebIdentityToken ProviderId PolicyArns Policy DurationSeconds MinimumSessionTokenSize",
        callers: WithToken, consistency: Local => assume_role_with_web_identity().await;
}
