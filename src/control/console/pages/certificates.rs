//! The certificates of domain names, with their expiry.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::prelude::*;

/// Those with keys of all types: unasked, ACM lists only some.
pub(super) async fn all(visit: &Visit) -> Result<Vec<Value>> {
    let types = "RSA_1024 RSA_2048 RSA_3072 RSA_4096 EC_prime256v1 EC_secp384r1 EC_secp521r1";
    let asked = json!({"Includes": {"keyTypes": types.split(' ').collect::<Value>()}});
    visit.all_with("acm ListCertificates", asked).await
}

/// All of them, live: requested ones are issued meanwhile.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Certificates").live();
    let columns = [
        Link("Domain name", "DomainName", "./{CertificateArn}"),
        Badge("Status", "Status"),
        Text("In use", "InUse"),
        Expiry("Expires", "NotAfter"),
    ];
    let advice = "No certificates yet. Import one, or request one if ACME is configured.";
    page.list(&columns, all(visit).await?, advice);
    let request = Form::new("request", "Request certificate", "acm RequestCertificate")
        .about("The names must resolve to this cluster. The certificate renews automatically.")
        .fields(vec![
            Line.of("DomainName", "Domain name").required(),
            Lines.of("SubjectAlternativeNames", "Additional names"),
        ]);
    page.action(request.then("./{CertificateArn}"));
    page.primary(import("Import certificate", "acm ImportCertificate").then("./{CertificateArn}"));
    Ok(page)
}

fn import(title: &str, operation: &str) -> Form {
    let fields = vec![
        Document.of("Certificate", "Certificate").written_in("text").required(),
        Document.of("PrivateKey", "Private key").written_in("text").required(),
        Document.of("CertificateChain", "Certificate chain").written_in("text"),
    ];
    Form::new("import", title, operation)
        .about("Use PEM format for all fields.")
        .fields(fields)
        .plan(|mut call| {
            let all = call.input.entries("").into_iter();
            call.input = all.map(|(name, pem)| (name, BASE64.encode(pem.str("")))).collect();
            Ok(vec![call])
        })
}

/// One, live.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let found = visit.get("acm DescribeCertificate {CertificateArn}").await?;
    let (it, name) = (&found["Certificate"], found.str("Certificate/DomainName"));
    let mut page = Page::new(visit, name).below("Certificates", "..").live();
    if it["Type"] == "IMPORTED" {
        page.action(import("Reimport certificate", "acm ImportCertificate {CertificateArn}"));
    }
    page.action(Form::delete("certificate", name, "acm DeleteCertificate {CertificateArn}"));
    page.parts
        .extend(it.get("FailureReason").map(|why| html! { p.note.bad { (view::sentence(why)) } }));
    page.plain(view::facts(&[
        ("Status", view::badge(it.str("Status"))),
        ("Expires", view::expiry(visit, &it["NotAfter"])),
        ("Names", view::sentence(&it["SubjectAlternativeNames"])),
        ("Issuer", short(it.str("Issuer"))),
        ("Key algorithm", short(it.str("KeyAlgorithm"))),
        ("Used by", view::sentence(&it["InUseBy"])),
        ("ARN", view::copyable(it.str("CertificateArn"))),
    ]));
    Ok(page)
}
