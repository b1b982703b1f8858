//! The rule functions that read the account's networks from EC2: `Fn::RefAll`, `Fn::ValueOf` and
//! `Fn::ValueOfAll`. Their calls are replaced by values before a rule is evaluated.

use std::collections::BTreeMap;
use std::rc::Rc;

use serde_json::{Value, json};

use crate::client::Client;
use crate::template::{Scope, items, members, reads_account, template_error, text};
use crate::{Stacks, ask_outside, check_outside};
use turnpike_control::wire::Error;
use turnpike_model::work;

/// Maximum number of pages of a list.
const MAX_PAGES: usize = 50;
/// Number of items of a page.
const PAGE: usize = 200;
/// The steps of the work budget that comparing an item takes.
const ITEM_STEPS: usize = 5;
/// The steps that one value of a result takes. This also limits the memory of all results.
const VALUE_STEPS: usize = 100;

/// A list in EC2.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct List {
    action: &'static str,
    /// The member of the response that has the items.
    items: &'static str,
    /// The member of an item that has its ID.
    id: &'static str,
}

const VPCS: List = List { action: "DescribeVpcs", items: "vpcSet", id: "vpcId" };
const SUBNETS: List = List { action: "DescribeSubnets", items: "subnetSet", id: "subnetId" };
const GROUPS: List =
    List { action: "DescribeSecurityGroups", items: "securityGroupInfo", id: "groupId" };
const ACLS: List =
    List { action: "DescribeNetworkAcls", items: "networkAclSet", id: "networkAclId" };

/// The lists that the rules of one template have read.
pub(crate) struct Inventory<'a> {
    stacks: &'a Stacks,
    client: &'a Client<'a>,
    lists: BTreeMap<List, Rc<[Value]>>,
}

impl<'a> Inventory<'a> {
    /// Reads with the permissions and in the region of `client`.
    pub(crate) fn new(stacks: &'a Stacks, client: &'a Client<'a>) -> Self {
        Self { stacks, client, lists: BTreeMap::new() }
    }

    /// Rejects parameters that break a rule which reads the account.
    pub(crate) async fn check_rules(&mut self, scope: &Scope<'_>) -> Result<(), Error> {
        for (name, rule) in members(&scope.template["Rules"]).filter(|(_, it)| reads_account(it)) {
            let mut rule = rule.clone();
            if let Some(condition) = rule.get_mut("RuleCondition") {
                self.replace_calls(scope, condition).await?;
            }
            if scope.applies(&rule)? {
                self.replace_calls(scope, &mut rule).await?;
                scope.check_rule(name, &rule)?;
            }
        }
        Ok(())
    }

    async fn replace_calls(&mut self, scope: &Scope<'_>, value: &mut Value) -> Result<(), Error> {
        if let Some(result) = self.call(scope, value).await? {
            *value = result;
            return Ok(());
        }
        let inner: Vec<_> = match value {
            Value::Array(all) => all.iter_mut().collect(),
            Value::Object(all) => all.values_mut().collect(),
            _ => Vec::new(),
        };
        for one in inner {
            Box::pin(self.replace_calls(scope, one)).await?;
        }
        Ok(())
    }

    /// The result, if the value is a call of one of the functions.
    async fn call(&mut self, scope: &Scope<'_>, value: &Value) -> Result<Option<Value>, Error> {
        let Some((function, argument)) = members(value).next() else { return Ok(None) };
        let (kind, attribute, ids) = match (function.as_str(), items(argument)) {
            ("Fn::RefAll", [Value::String(kind)]) => (kind.as_str(), None, None),
            ("Fn::ValueOfAll", [Value::String(kind), Value::String(attribute)]) => {
                (kind.as_str(), Some(attribute), None)
            }
            ("Fn::ValueOf", [Value::String(name), Value::String(attribute)]) => {
                let kind = text(&scope.template["Parameters"][name]["Type"]);
                (kind, Some(attribute), Some((name, scope.value(&json!({"Ref": name}))?)))
            }
            ("Fn::RefAll" | "Fn::ValueOf" | "Fn::ValueOfAll", _) => {
                return Err(template_error(
                    "Fn::RefAll requires a parameter type, Fn::ValueOfAll a parameter type and an \
                     attribute, and Fn::ValueOf a parameter name and an attribute",
                ));
            }
            _ => return Ok(None),
        };
        let list = list_of(function, kind)?;
        let all = self.read(list).await?;
        let mut found: Vec<&Value> = all.iter().collect();
        if let Some((name, ids)) = &ids {
            work::spend(items(ids).len() * all.len() * ITEM_STEPS)?;
            let missing = || {
                Error::validation(format!(
                    "Parameter validation failed: a value of parameter {name} does not exist"
                ))
            };
            let item = |id: &Value| all.iter().find(|it| it[list.id] == *id);
            found = items(ids).iter().map(item).collect::<Option<_>>().ok_or_else(missing)?;
        }
        work::spend(found.len() * VALUE_STEPS)?;
        let mut values = Vec::new();
        for item in found {
            values.push(match attribute {
                Some(attribute) => self.attribute(list, item, attribute).await?,
                None => text(&item[list.id]).to_owned(),
            });
        }
        let is_single = ids.is_some_and(|(_, ids)| ids.is_string());
        Ok(Some(if is_single { values.concat().into() } else { values.into() }))
    }

    /// The value of an attribute; empty if the item does not have it.
    async fn attribute(&mut self, list: List, item: &Value, name: &str) -> Result<String, Error> {
        let (others, member, default) = match (list, name, name.strip_prefix("Tags.")) {
            (_, _, Some(key)) => {
                let tag = items(&item["tagSet"]).iter().find(|tag| tag["key"] == key);
                return Ok(tag.map_or("", |tag| text(&tag["value"])).to_owned());
            }
            (SUBNETS, "AvailabilityZone", _) => return Ok(text(&item["availabilityZone"]).into()),
            (SUBNETS, "VpcId", _) => return Ok(text(&item["vpcId"]).into()),
            (VPCS, "DefaultNetworkAcl", _) => (ACLS, "default", "true"),
            (VPCS, "DefaultSecurityGroup", _) => (GROUPS, "groupName", "default"),
            _ => {
                return Err(template_error(format!(
                    "rules cannot read the attribute {name} of this parameter type"
                )));
            }
        };
        let all = self.read(others).await?;
        let found = all.iter().find(|it| it["vpcId"] == item["vpcId"] && it[member] == default);
        Ok(found.map_or("", |it| text(&it[others.id])).to_owned())
    }

    async fn read(&mut self, list: List) -> Result<Rc<[Value]>, Error> {
        if !self.lists.contains_key(&list) {
            let all = self.fetch(list).await?;
            self.lists.insert(list, all.into());
        }
        let all = Rc::clone(&self.lists[&list]);
        work::spend(all.len() * ITEM_STEPS)?;
        Ok(all)
    }

    async fn fetch(&self, list: List) -> Result<Vec<Value>, Error> {
        let action = list.action;
        check_outside(self.stacks, "ec2").map_err(|why| {
            Error::validation(format!("A rule of the template needs ec2:{action}, but {why}."))
        })?;
        self.client.authorize(&format!("ec2:{action}"), "*")?;
        let (mut all, mut token) = (Vec::new(), Value::Null);
        for _ in 0..MAX_PAGES {
            let input = json!({"MaxResults": PAGE, "NextToken": token});
            let page =
                ask_outside(self.stacks, ("ec2", &self.client.region), action, input).await?;
            all.extend(items(&page[list.items]).iter().filter(|it| it.is_object()).cloned());
            token = page["nextToken"].clone();
            if token.is_null() {
                return Ok(all);
            }
        }
        Err(Error::limit_exceeded(format!("{action} returned more than {MAX_PAGES} pages.")))
    }
}

/// The list with the values of a parameter type.
fn list_of(function: &str, kind: &str) -> Result<List, Error> {
    match kind.trim_start_matches("List<").trim_end_matches('>') {
        "AWS::EC2::VPC::Id" => Ok(VPCS),
        "AWS::EC2::Subnet::Id" => Ok(SUBNETS),
        "AWS::EC2::SecurityGroup::Id" => Ok(GROUPS),
        _ => Err(template_error(format!(
            "{function} supports only the parameter types AWS::EC2::VPC::Id, AWS::EC2::Subnet::Id \
             and AWS::EC2::SecurityGroup::Id"
        ))),
    }
}
