//! Converts the settings of portals and of throttles.

use serde_json::Value;

use super::{Change, Changes};

static SIGN_UP: Change = Change {
    name: "open-portals",
    needs_action: true,
    message: "These portals are closed to new customers without an invitation. 0.3.0 opened a portal \
              to everyone at its OpenID provider, without being asked to.",
    remedy: "Review the portal's customers. To keep it open, set its provider again before the \
             upgrade, or run `turnpike portal settings ID --open-sign-up true` afterward.",
};
static STAYS_OPEN: Change = Change {
    name: "open-sign-up",
    needs_action: false,
    message: "These portals stay open to everyone at their OpenID provider. If 0.3.0 created one, that \
              may still be its default instead of your choice.",
    remedy: "To admit only invited customers, run `turnpike portal settings ID --open-sign-up false`.",
};

/// Closes the sign-up of a portal that has it only because that was the default of 0.3.0.
pub(super) fn convert_shop(shop: &mut Value, changes: &mut Changes) {
    let Some(settings) = shop.get_mut("settings").filter(|it| it["open_sign_up"] == true) else {
        return;
    };
    let provider = &settings["provider"];
    // Later releases write both members, and set the second one with every provider.
    let is_of_0_3 = settings["admits_user_pool"].is_null()
        || !provider.is_null() && provider["requests_profile"] != true;
    if is_of_0_3 {
        changes.extend((!provider.is_null()).then(|| (&SIGN_UP, "open sign-up".to_owned())));
        settings["open_sign_up"] = false.into();
        // Naming a user pool is a decision to admit its users.
        settings["admits_user_pool"] = true.into();
    } else {
        // A default that a later release has stored looks like the owner's choice.
        changes.push((&STAYS_OPEN, "open sign-up".to_owned()));
    }
}

/// In a cluster that 0.2.0 created, each node counts separately, so limits must not tighten.
pub(super) fn convert_throttling(settings: &mut Value) {
    if settings["scope"].is_null() {
        settings["scope"] = "node".into();
    }
}
