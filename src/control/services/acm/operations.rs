//! The table of ACM's operations.

use super::Target;
use turnpike_control::operations;

operations! {
    ImportCertificate: Write, tagged() => import_certificate().await;
    RequestCertificate: Write, new_request() => request_certificate().await;
    DescribeCertificate: Read, certificate() => describe_certificate();
    GetCertificate: Read, certificate() => get_certificate();
    ListCertificates: Read, account() => list_certificates();
    DeleteCertificate: Write, certificate() => delete_certificate().await;
    AddTagsToCertificate: Write, tagged() => add_tags().await;
    RemoveTagsFromCertificate: Write, tagged() => remove_tags().await;
    ListTagsForCertificate: Read, certificate() => list_tags();
}
