//! `ResourcePolicy`: lists of accounts, addresses and networks become statements of a policy.

use std::collections::HashSet;

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::event::ANY;
use crate::expansion::Expansion;
use crate::json::{Json, is_no_value};
use crate::resource::Resource;
use crate::{openapi, permission, python};

const KEY: &str = "x-amazon-apigateway-policy";

/// The resource policy of a definition, while statements are added.
pub(super) struct Policy<'a> {
    statements: Vec<Value>,
    known: HashSet<Value>,
    stage: &'a Value,
    out: &'a Expansion,
}

impl<'a> Policy<'a> {
    /// Begins with the statements that the definition has.
    pub(super) fn of(body: &Value, api: &'a Resource, out: &'a Expansion) -> Result<Self> {
        out.spend(body[KEY].size())?;
        let statements = body[KEY]["Statement"].items().to_vec();
        let known = statements.iter().cloned().collect();
        Ok(Self { statements, known, stage: &api.properties["StageName"], out })
    }

    /// Applies the lists of `given` to all methods of a path.
    pub(super) fn restrict(&mut self, path: &str, item: &Value, given: &Value) -> Result {
        let mut resources = Vec::new();
        for method in methods(item) {
            self.out.spend(path.len() + self.stage.size())?;
            let method =
                if method == ANY || method == "any" { "*" } else { &method.to_uppercase() };
            let arn =
                format!("execute-api:/${{__Stage__}}/{method}{}", permission::wildcards(path));
            resources.push(json!({"Fn::Sub": [arn, {"__Stage__": self.stage}]}));
        }
        let statement = |effect: &str, principal: Value| {
            let action = "execute-api:Invoke";
            json!({"Effect": effect, "Action": action, "Resource": resources, "Principal": principal})
        };
        for (list, effect) in [("AwsAccountWhitelist", "Allow"), ("AwsAccountBlacklist", "Deny")] {
            if given[list].is_set() {
                let statement = statement(effect, json!({"AWS": given[list].items()}));
                self.out.spend(statement.size())?;
                self.statements.push(statement);
            }
        }
        let addresses = |list: &str| {
            Value::from(given[list].is_set().then(|| json!({"aws:SourceIp": given[list].items()})))
        };
        for (operator, keys) in [
            ("NotIpAddress", addresses("IpRangeWhitelist")),
            ("IpAddress", addresses("IpRangeBlacklist")),
            ("StringEquals", networks(given, "Blacklist")?),
            ("StringNotEquals", networks(given, "Whitelist")?),
        ] {
            if keys.is_set() {
                let mut denial = statement("Deny", "*".into());
                denial.put("Condition", json!({operator: keys}));
                self.add_once(statement("Allow", "*".into()))?;
                self.add_once(denial)?;
            }
        }
        Ok(())
    }

    fn add_once(&mut self, statement: Value) -> Result {
        self.out.spend(statement.size())?;
        if self.known.insert(statement.clone()) {
            self.statements.push(statement);
        }
        Ok(())
    }

    /// Writes the policy into the definition, with the `custom` statements at its end.
    pub(super) fn write(mut self, body: &mut Value, custom: &Value) -> Result {
        // AWS leaves out the list around one statement, unless the template wrote it.
        let alone = if self.statements.is_empty() { !custom.is_array() } else { !custom.is_set() };
        custom.items().iter().try_for_each(|statement| self.add_once(statement.clone()))?;
        let statements = match &self.statements[..] {
            [] => return Ok(()),
            [one] if alone => one.clone(),
            _ => self.statements.into(),
        };
        body.at(KEY).put("Version", "2012-10-17");
        body.at(KEY).put("Statement", statements);
        Ok(())
    }
}

fn methods(item: &Value) -> Vec<&String> {
    match item["Fn::If"].items() {
        [_, branches @ ..] => {
            branches.iter().filter(|it| !is_no_value(it)).flat_map(methods).collect()
        }
        [] => python::ordered(item)
            .into_iter()
            .map(|it| it.0)
            .filter(|it| openapi::is_method(it))
            .collect(),
    }
}

/// The condition keys for the VPCs and endpoints on a kind of `list`, or null.
fn networks(given: &Value, list: &str) -> Result<Value> {
    let named = given[format!("SourceVpc{list}")].items();
    if !named.iter().all(|id| id.text().starts_with("vpc-") || id.text().starts_with("vpce-")) {
        refuse!(
            "SourceVpc{list} must be a list of IDs that begin with vpc- or vpce-. Use \
             IntrinsicVpc{list} instead for values that use Intrinsic Functions"
        );
    }
    let mut keys = Value::Null;
    for (kind, start) in [("Vpc", "vpc-"), ("Vpce", "vpce-")] {
        let named = named.iter().filter(|id| id.text().starts_with(start));
        for id in named.chain(given[format!("Intrinsic{kind}{list}")].items()) {
            keys.at(&format!("aws:Source{kind}")).push(id.clone());
        }
    }
    Ok(keys)
}
