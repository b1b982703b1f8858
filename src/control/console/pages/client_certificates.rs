//! The certificates that stages show to their backends.

use super::prelude::*;

const CERTIFICATES: Collection<'_> = Collection {
    noun: "client certificate",
    kind: "ClientCertificate",
    path: "/clientcertificates/{clientCertificateId}",
    id: "clientCertificateId",
    name: ("ID", "clientCertificateId"),
    columns: &[Text("Description", "description"), Expiry("Expires", "expirationDate")],
    advice: "No client certificates yet. Generate one and set it on a stage so that backends can \
        verify that requests come from the gateway.",
};

/// All of them, or one.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Client certificates");
    if let Some(it) =
        CERTIFICATES.fill(&mut page, vec![Line.of("description", "Description")]).await?
    {
        page.plain(view::facts(&[
            ("Expires", view::expiry(visit, &it["expirationDate"])),
            ("Certificate", view::block(it.str("pemEncodedCertificate"))),
        ]));
    }
    Ok(page)
}
