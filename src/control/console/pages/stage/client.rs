//! A test client for a stage of a WebSocket API. The browser connects to the gateway like any other
//! caller (`assets/socket.js`), so the connection has none of the console user's permissions.

use crate::pages::prelude::*;

const CONNECTIONS: &str = "/_aws/execute-api/{api}/{stageName}/@connections";
/// Maximum number of connections among which the client's own connection is searched.
const MAX_SEARCHED: usize = 1000;

/// The client, its message log, and a form that pushes a message to it.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (api, _, mut page) = super::open(visit).await?;
    page.opens_sockets = true;
    let url = api.url(visit.name("stageName"));
    page.parts.push(html! {
        div.socket data-module="socket" data-find=(visit.with(&[("do", "find")]))
            data-source=[visit.host.source_ip().map(|ip| ip.to_string())] {
            section.card { (connection(&url)) }
            section.card { (messages()) }
        }
    });
    let list = format!("apigatewaymanagementapi Manage GET {CONNECTIONS}");
    let find = Form::new("find", "Find connections", &list).with(json!({"limit": MAX_SEARCHED}));
    page.offer(find.fields(vec![Line.of("sourceIp", "Source IP")]).reading().show(candidates));
    let post = format!(
        "apigatewaymanagementapi Manage POST {CONNECTIONS}/{{id}} @data | turnpike connections \
         {{api}} {{stageName}} send {{data}} --to {{id}}"
    );
    let push = Form::new("push", "Push message", &post)
        .about("Sends a message to a connection, as a backend does.")
        .fields(vec![
            Line.of("id", "Connection ID").required(),
            Code.of("data", "Message to push").required(),
        ]);
    let queued = |_: &Call, _: &Value| html! { p.note.good { "Message queued for delivery." } };
    page.inline("Push through @connections", push.show(queued));
    Ok(page)
}

fn connection(url: &str) -> Markup {
    let input = |name: &str, label: &str, value: &str, hint: &str| {
        html! {
            div.field {
                label for={ "socket-" (name) } { (label) }
                small id={ "socket-" (name) "-hint" } { (hint) }
                input id={ "socket-" (name) } value=(value) spellcheck="false" autocomplete="off"
                    autocapitalize="off" aria-describedby={ "socket-" (name) "-hint" };
            }
        }
    };
    html! {
        div.head {
            h2 { "Connection" }
            span.badge.plain id="socket-state" role="status" { "Disconnected" }
        }
        form.fields id="socket-connect" {
            (input("url", "URL", url, "Change it if your browser reaches the gateway at another \
                address."))
            (input("query", "Query string", "", "Such as token=abc&room=blue."))
            (input("protocols", "Subprotocols", "", "Separated by commas. The $connect route \
                must select one in its Sec-WebSocket-Protocol header."))
            small {
                "Browsers cannot send headers such as Authorization or x-api-key, or ping frames. \
                 Put tokens in the query string. For IAM authorization, use a presigned URL."
            }
            div.buttons { button.primary disabled { "Connect" } }
        }
        form.fields id="socket-close" hidden {
            (view::facts(&[
                ("Connection ID", html! { code id="socket-id" {} }),
                ("Subprotocol", html! { span id="socket-protocol" {} }),
            ]))
            (input("code", "Close code", "1000", "1000, or 3000 to 4999."))
            (input("reason", "Close reason", "", "At most 123 bytes."))
            div.buttons { button { "Disconnect" } }
        }
    }
}

fn messages() -> Markup {
    html! {
        div.head {
            h2 { "Messages" }
            button.small id="socket-clear" type="button" { "Clear" }
        }
        div id="socket-log" role="log" aria-label="Messages" tabindex="0" {}
        form.fields id="socket-send" {
            div.field {
                label for="socket-message" { "Message" }
                textarea id="socket-message" spellcheck="false" data-module="editor"
                    data-language="json" { r#"{"action": "hello"}"# }
            }
            div.buttons { button.primary id="socket-submit" disabled { "Send" } }
        }
    }
}

/// The connections of the stage, for the script that identifies the client's connection.
fn candidates(_: &Call, found: &Value) -> Markup {
    let is_complete = found["nextToken"].is_null() && found["unreachable"].is_null();
    html! {
        ul data-complete[is_complete] { @for it in found.list("connections") {
            li { data value=(it.str("connectionId")) { (it.str("userAgent")) } }
        } }
    }
}
