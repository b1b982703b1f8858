//! The person who has signed in.

use super::PASSWORD_RULE;
use crate::pages::prelude::*;

/// The session, and for users the change of their password.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (mut page, site) = (Page::new(visit, "Your session"), visit.host.site());
    let exports =
        format!("export AWS_ENDPOINT_URL={} AWS_DEFAULT_REGION={}", site.origin(), site.region);
    page.plain(view::facts(&[
        ("Signed in as", view::copyable(&visit.person.arn)),
        ("Session expires", view::time(&visit.login.expires.into())),
        ("Region", short(&site.region)),
        ("Node version", short(env!("CARGO_PKG_VERSION"))),
        ("CLI environment (also set an access key)", view::copyable(&exports)),
    ]));
    if visit.person.arn.contains(":user/") {
        let fields = vec![
            Secret.of("OldPassword", "Current password").required(),
            Secret.of("NewPassword", "New password").required().hint(PASSWORD_RULE),
        ];
        let form = Form::new("password", "Change password", "iam ChangePassword").fields(fields);
        page.primary(form.about("This ends all sessions that use the current password.").reading());
    }
    Ok(page)
}
