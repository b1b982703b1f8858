//! The table of the operations of Cognito Identity that the cluster serves.

use super::Target;
use turnpike_control::Callers::WithToken;
use turnpike_control::Consistency::Local;
use turnpike_control::operations;

operations! {
    SetIdentityPoolRoles: Write, pool_and_roles() => set_roles().await;
    GetIdentityPoolRoles: Read, pool() => get_roles();
    GetId: Data, nothing(), callers: WithToken, consistency: Local => get_id().await;
    GetCredentialsForIdentity: Data, nothing(), callers: WithToken, consistency: Local
        => get_credentials().await;
}
