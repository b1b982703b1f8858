//! A portal's sign-in provider, sign-up rule and webhook. Changes apply without publishing.

use super::{admin, open, read};
use crate::form::warnings::Cautious;
use crate::pages::prelude::*;

const PROVIDER: Cautious = Cautious {
    name: "PutSettings",
    accept: "Set the provider anyway",
    then: ".",
    success: "Provider set.",
};

/// The settings, with the state of the webhook's deliveries.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (portal, mut page) = open(visit).await?;
    let Some(settings) = read(&mut page, "GetSettings GET ~/settings", Value::Null).await? else {
        return Ok(page);
    };
    if let error @ Value::Object(_) = &settings["lastSignInError"] {
        page.parts.push(failing("Sign-ins", error));
    }
    provider(&mut page, &portal, &settings["provider"]);
    let command = "settings {portalId} --open-sign-up {openSignUp}";
    let accounts = form("accounts", "Edit accounts", command).fields(vec![
        Flag.of("openSignUp", "Open sign-up").hint(
            "Anyone who signs in with the provider becomes a customer without an invitation.",
        ),
        Number
            .of("gracePeriodSeconds", "Grace period (seconds)")
            .hint("The time for which a customer's previous key works after a roll.")
            .required(),
    ]);
    page.settings("Accounts", accounts.editing(&settings));
    webhook(&mut page, &settings["webhook"]);
    Ok(page)
}

fn failing(subject: &str, error: &Value) -> Markup {
    html! {
        p.note.bad {
            strong { (subject) " have failed since " (view::time(&error["since"])) ": " }
            (view::sentence(&error["message"]))
        }
    }
}

fn form(id: &str, title: &str, command: &str) -> Form {
    Form::new(id, title, &admin(&format!("PutSettings PUT ~/settings | {command}")))
}

/// The form that removes the setting `member`, if the setting has a value.
fn removal(member: &str, current: &Value) -> Option<Form> {
    let command = format!("{member} {{portalId}} --remove;");
    let remove = form(&format!("remove-{member}"), &format!("Remove {member}"), &command);
    (!current.is_null()).then(|| remove.with(json!({member: null})).confirm(member))
}

fn provider(page: &mut Page<'_>, portal: &Value, current: &Value) {
    const COMMAND: &str =
        "provider {portalId} --issuer {provider/issuer} --client-id {provider/clientId};";
    let fields = vec![
        Line.of("provider/issuer", "Issuer URL").required().preset(current["issuer"].clone()),
        Line.of("provider/clientId", "Client ID").required().preset(current["clientId"].clone()),
        Secret
            .of("provider/clientSecret", "Client secret")
            .hint("Enter the secret each time that you save. Leave it empty for a public client."),
    ];
    let set = form("provider", "Set provider", COMMAND).fields(fields).cautious(PROVIDER).plan(
        |mut call| {
            if !call.input.str("provider/clientSecret").is_empty() {
                call.operation = call.operation.replace(';', " --client-secret-file secret.txt;");
            }
            Ok(vec![call])
        },
    );
    let redirect = view::copyable(&format!("{}/sign-in/callback", portal.str("portalUrl")));
    let content = match current {
        Value::Null => html! {
            (view::empty("No provider. Invited customers sign in with a password."))
            (view::facts(&[("Redirect URI for a provider", redirect)]))
        },
        _ => view::facts(&[
            ("Issuer URL", short(current.str("issuer"))),
            ("Client ID", short(current.str("clientId"))),
            ("Client secret", short(if current["hasClientSecret"] == true { "Set" } else { "" })),
            ("Redirect URI", redirect),
        ]),
    };
    let forms = removal("provider", current).into_iter().chain([set]).collect();
    page.card("OpenID Connect provider", forms, content);
}

fn webhook(page: &mut Page<'_>, current: &Value) {
    let mut fields = vec![Line.of("webhook/url", "URL").required().preset(current["url"].clone())];
    fields.push(Lines.of("webhook/events", "Event types").preset(current["events"].clone()).hint(
        "Such as * or subscription.*. Default: all but customer.created and customer.updated.",
    ));
    if !current.is_null() {
        fields.push(Flag.of("webhook/rotateSecret", "Replace the signing secret"));
    }
    let set = form("webhook", "Set webhook", "webhook {portalId} {webhook/url};").fields(fields);
    let set = set.plan(|mut call| {
        for at in 0..call.input.list("webhook/events").len() {
            call.operation =
                call.operation.replace(';', &format!(" --events {{webhook/events/{at}}};"));
        }
        if call.input.at("webhook/rotateSecret") == true {
            call.operation = call.operation.replace(';', " --rotate-secret;");
        }
        Ok(vec![call])
    });
    let set = set.show(|_, saved| match saved.str("webhook/secret") {
        "" => html! { p.note.good { "Webhook saved. The signing secret is unchanged." } },
        secret => html! {
            p.note.good { "Webhook saved. Copy its signing secret, which is shown only once." }
            (view::copyable(secret))
        },
    });
    let content = html! {
        @if current.is_null() {
            (view::empty("No webhook. Set one to learn of subscriptions and exhausted quotas."))
        } @else {
            @if let error @ Value::Object(_) = &current["lastError"] {
                (failing("Deliveries", error))
            }
            @if current["disabled"] == true {
                p.note.warn { "Deliveries stopped after status 410. Set the webhook again to resume them." }
            }
            (view::facts(&[
                ("URL", short(current.str("url"))),
                ("Undelivered events", short(&current.text("pendingEvents"))),
            ]))
        }
    };
    page.card("Webhook", removal("webhook", current).into_iter().chain([set]).collect(), content);
}
