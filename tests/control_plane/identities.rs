//! The calls that IAM rejects.

use serde_json::{Value, json};

use crate::plane::{Plane, Rejected, Service};

const IAM: Service = Service::Query { name: "iam", version: "2010-05-08" };
const ADMINISTRATOR: &str = "arn:aws:iam::aws:policy/AdministratorAccess";
const NO_POLICY: &str = "arn:aws:iam::000000000000:policy/nothing";
const NO_USER: &str = "arn:aws:iam::000000000000:user/nobody";

fn document(statement: &Value) -> String {
    json!({"Version": "2012-10-17", "Statement": [statement]}).to_string()
}

fn policy(resource: &str) -> String {
    document(&json!({"Effect": "Allow", "Action": "a:b", "Resource": resource}))
}

fn trust(principal: &Value) -> String {
    document(&json!({"Effect": "Allow", "Principal": principal, "Action": "sts:AssumeRole"}))
}

#[actix::test]
async fn invalid_calls_are_rejected() {
    let invalid = |action, input, words| Rejected::new(action, input, "ValidationError", words);
    let missing =
        |action, input, words| Rejected::new(action, input, "NoSuchEntity", words).with_status(404);
    let limit = |action, input, words| {
        Rejected::new(action, input, "LimitExceeded", words).with_status(409)
    };
    let malformed =
        |action, input, words| Rejected::new(action, input, "MalformedPolicyDocument", words);
    let new_policy = |document: &str| json!({"PolicyName": "x", "PolicyDocument": document});
    let new_role = |document: &str| json!({"RoleName": "x", "AssumeRolePolicyDocument": document});
    let (anyone, long) =
        (trust(&json!("*")), policy(&format!("arn:aws:s3:::{}", "x".repeat(6200))));
    let policy_not_found = format!("Policy {NO_POLICY} was not found.");
    let invalid_principal = format!(r#"Invalid principal in policy: "AWS":"{NO_USER}""#);
    let cases = [
        invalid(
            "CreateUser",
            json!({"UserName": "a b"}),
            "1 validation error detected: Value at 'userName' failed to satisfy constraint: \
             Member must satisfy regular expression pattern: [\\w+=,.@-]+",
        ),
        invalid("CreateUser", json!({"UserName": "x", "Path": "x"}), ""),
        missing("CreateUser", json!({"UserName": "x", "PermissionsBoundary": NO_POLICY}), ""),
        Rejected::new(
            "CreateUser",
            json!({"UserName": "x", "Tags": [{"Key": "aws:x", "Value": ""}]}),
            "InvalidInput",
            "",
        ),
        missing(
            "AttachUserPolicy",
            json!({"UserName": "nobody", "PolicyArn": ADMINISTRATOR}),
            "The user with name nobody cannot be found.",
        ),
        missing(
            "GetRole",
            json!({"RoleName": "nothing"}),
            "The role with name nothing cannot be found.",
        ),
        missing("GetPolicy", json!({"PolicyArn": NO_POLICY}), &policy_not_found),
        missing("GetPolicy", json!({"PolicyArn": ADMINISTRATOR.replace(":aws:i", ":x:i")}), ""),
        missing("GetLoginProfile", json!({"UserName": "x"}), ""),
        malformed("CreatePolicy", new_policy("{"), ""),
        malformed("CreatePolicy", new_policy(&anyone), ""),
        limit("CreatePolicy", new_policy(&long), "Cannot exceed quota for PolicySize: 6144"),
        malformed("CreateRole", new_role(&policy("*")), ""),
        malformed("CreateRole", new_role(&trust(&json!({"AWS": NO_USER}))), &invalid_principal),
        invalid(
            "CreateRole",
            json!({"RoleName": "x", "AssumeRolePolicyDocument": anyone, "MaxSessionDuration": 43201}),
            "",
        ),
        Rejected::new(
            "CreateAccountAlias",
            json!({"AccountAlias": "x"}),
            "InvalidAction",
            "Could not find operation CreateAccountAlias for version 2010-05-08",
        ),
        limit(
            "SimulateCustomPolicy",
            json!({"PolicyInputList": [long, long], "ActionNames": ["a:b"]}),
            "Cannot exceed quota for PolicySize: 10240",
        ),
    ];
    Plane::start(IAM).await.assert_rejects(cases.map(Rejected::exactly)).await;
}
