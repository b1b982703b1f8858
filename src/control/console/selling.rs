//! The definitions that the console's portal pages share with `turnpike portal`.

use serde_json::Value;

use turnpike_model::json::{scalar, text};

/// The columns of a usage export: each heading, and its member in a row of the admin API.
pub const USAGE_COLUMNS: [(&str, &str); 10] = [
    ("customer", "customerId"),
    ("email", "email"),
    ("email_verified", "emailVerified"),
    ("name", "name"),
    ("plan", "planId"),
    ("plan_name", "planName"),
    ("subscribed", "subscribed"),
    ("requests", "requests"),
    ("start", "start"),
    ("end", "end"),
];

/// Sets `label` in a customer or a request. Anyone can claim an address at some providers, so the
/// label marks an address that is not verified.
pub fn add_label(row: &mut Value) {
    row["label"] = match (text(&row["email"]), row["emailVerified"] == true) {
        ("", _) => "(no address)".into(),
        (email, true) => email.into(),
        (email, false) => format!("(unverified) {email}").into(),
    };
}

/// Whether some offers, subscriptions or rows of an export include a plan that counts units. Only then
/// do their tables get a column for that.
pub fn has_units(rows: &[Value]) -> bool {
    rows.iter().any(|row| row["counts"].is_string())
}

/// The rows of a usage export as CSV.
pub fn usage_csv(rows: &[Value]) -> std::io::Result<String> {
    let cell = |row: &Value, member: &str| match (member, row[member].as_i64()) {
        ("start" | "end", Some(seconds)) => turnpike_observe::clock::rfc3339(seconds),
        _ => scalar(&row[member]).unwrap_or_default(),
    };
    let mut columns = USAGE_COLUMNS.to_vec();
    columns.extend(has_units(rows).then_some(("units", "units")));
    let cells = |row: &Value| columns.iter().map(|(_, member)| cell(row, member)).collect();
    let rows: Vec<_> = rows.iter().map(cells).collect();
    crate::spreadsheet::csv(&Vec::from_iter(columns.iter().map(|(heading, _)| *heading)), &rows)
}
