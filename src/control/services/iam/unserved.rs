//! What users and roles don't have here: MFA devices and certificates.
//! Clients look for them before they delete a user or role, and find none.

use super::{Target, errors, list_of};
use turnpike_control::wire::Members;
use turnpike_control::wire::query::Output;

macro_rules! none {
    ($($method:ident $list:literal)+) => {
        impl Target<'_> {$(
            pub(super) fn $method(&self) -> Output {
                Ok(Some(list_of($list, Vec::new(), None)))
            }
        )+}
    };
}

none! {
    list_mfa_devices "MFADevices"
    list_virtual_mfa_devices "VirtualMFADevices"
    list_ssh_public_keys "SSHPublicKeys"
    list_signing_certificates "Certificates"
    list_server_certificates "ServerCertificateMetadataList"
    list_service_specific_credentials "ServiceSpecificCredentials"
    list_account_aliases "AccountAliases"
}

impl Target<'_> {
    pub(super) fn list_saml_providers(&self) -> Output {
        Ok(Some(Members::new().set("SAMLProviderList", Vec::<String>::new())))
    }

    pub(super) fn no_password_policy(&self) -> Output {
        let account = &self.control.settings.account;
        Err(errors::missing(format!(
            "The Password Policy with domain name {account} cannot be found."
        )))
    }
}
