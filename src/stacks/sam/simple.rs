//! `SimpleTable` and `Application`, which become one resource each.

use serde_json::json;

use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, tag_list};
use crate::resource::{Resource, check};

/// Adds a table of DynamoDB.
pub(crate) fn table(table: &Resource, out: &mut Expansion) -> Result {
    const PASSED: &str =
        "PointInTimeRecoverySpecification ProvisionedThroughput TableName SSESpecification";
    table.check(&[PASSED, "PrimaryKey:m Tags:m"])?;
    let given = &table.properties;
    let usual = json!({"Name": "id", "Type": "String"});
    let key = given["PrimaryKey"].or(&usual);
    check(key, "PrimaryKey", "Name:! Type:s!")?;
    let kind = match key["Type"].text() {
        "String" => "S",
        "Number" => "N",
        "Binary" => "B",
        other => refuse!("Invalid 'Type' \"{other}\"."),
    };
    let mut properties = json!({
        "AttributeDefinitions": [{"AttributeName": key["Name"], "AttributeType": kind}],
        "KeySchema": [{"AttributeName": key["Name"], "KeyType": "HASH"}],
    });
    properties.copy(given, PASSED);
    if !given["ProvisionedThroughput"].is_set() {
        properties.put("BillingMode", "PAY_PER_REQUEST");
    }
    properties.put("Tags", given["Tags"].is_set().then(|| tag_list(given["Tags"].members())));
    out.add(table, &table.id, table.main("DynamoDB::Table", properties))
}

/// Adds a nested stack.
pub(crate) fn application(application: &Resource, out: &mut Expansion) -> Result {
    const PASSED: &str = "Parameters NotificationARNs TimeoutInMinutes";
    application.check(&[PASSED, "Location:sm! Tags:m"])?;
    let location = &application.properties["Location"];
    if location.is_object() && !location.is_function() {
        refuse!(
            "Turnpike does not support the Serverless Application Repository. Set 'Location' to \
             the URL of a template."
        );
    }
    let mut properties = json!({"TemplateURL": location, "Tags": application.signed_tags()?});
    properties.copy(&application.properties, PASSED);
    out.add(application, &application.id, application.main("CloudFormation::Stack", properties))
}
