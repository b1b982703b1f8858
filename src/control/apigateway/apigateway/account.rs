//! Account: GetAccount, UpdateAccount.

use super::Target;
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members, Op, Operation, any_of, operations, patched};
use turnpike_model::arn;
use turnpike_model::rest::Account;
use turnpike_model::throttling::AccountThrottle;

const PATHS: &[&str] = &["/cloudwatchRoleArn", "/features"];
const BAD_ROLE: &str = "The role ARN is not well formed";
/// The one feature there is; it can't be given up.
const USAGE_PLANS: &str = "UsagePlans";

impl Target<'_> {
    /// Answers with the defaults until the account is first updated: only then is a document
    /// written.
    pub(super) fn get_account(&self) -> Result<Answer, Error> {
        let found = self.control.catalog.get(&keys::account())?;
        self.describe_account(&found.map(|found| found.value).unwrap_or_default())
    }

    /// Creates the account's document with the first change; a patch that changes nothing commits
    /// nothing.
    pub(super) async fn update_account(&self) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateAccountInput")?;
        let key = keys::account();
        let found: Option<Stored<Account>> = self.control.catalog.get(&key)?;
        let before = found.as_ref().map(|found| found.value.clone()).unwrap_or_default();
        let changed = patched(&before, &operations, patch)?;
        if changed != before {
            let edit = Edit::new().upsert(&key, found.as_ref(), &changed);
            self.commit(edit).await?;
        }
        self.describe_account(&changed)
    }

    /// An account without a limit reports AWS's default, because clients expect numbers.
    fn describe_account(&self, account: &Account) -> Result<Answer, Error> {
        let found = self.control.catalog.get(&keys::throttling())?;
        let limit = found.and_then(|found| found.value.account).unwrap_or(AccountThrottle::AWS);
        Ok(Answer::json(200, members(account, limit)))
    }
}

fn members(account: &Account, limit: AccountThrottle) -> Members {
    let throttle =
        Members::new().set("burstLimit", limit.burst_limit).set("rateLimit", limit.rate_limit);
    Members::new()
        .some("cloudwatchRoleArn", account.cloudwatch_role_arn.clone())
        .set("throttleSettings", throttle)
        .set("features", vec![USAGE_PLANS])
        .set("apiKeyVersion", "4")
}

/// What of the account can be patched, and how.
fn patch(account: &mut Account, operation: &Operation) -> Result<(), Error> {
    match (operation.op, operation.parts().as_slice()) {
        (Op::Replace, ["cloudwatchRoleArn"]) => {
            let role = operation.some_text();
            if role.as_deref().is_some_and(|role| !is_role(role)) {
                return Err(Error::bad_request(BAD_ROLE));
            }
            account.cloudwatch_role_arn = role;
        }
        (Op::Add, ["features"]) if operation.text() == USAGE_PLANS => {}
        (Op::Remove, ["features"]) if operation.text() == USAGE_PLANS => {
            return Err(Error::bad_request("Usage Plans cannot be disabled once enabled"));
        }
        (Op::Add | Op::Remove, ["features"]) => {
            return Err(Error::bad_request(format!(
                "Invalid feature specified. Valid options are {USAGE_PLANS}"
            )));
        }
        _ => return Err(any_of(operation, PATHS)),
    }
    Ok(())
}

/// Whether a text is the ARN of a role: `arn:aws:iam::{account}:role/{name}`.
fn is_role(text: &str) -> bool {
    let parts: Vec<&str> = text.splitn(6, ':').collect();
    let [_, _, "iam", "", account, resource] = parts.as_slice() else { return false };
    arn::well_formed(text)
        && text.len() <= 2048
        && arn::is_account(account)
        && resource.strip_prefix("role/").is_some_and(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::is_role;

    #[test]
    fn roles_are_told_from_other_arns() {
        for (text, expected) in [
            ("arn:aws:iam::123456789012:role/logs", true),
            ("arn:aws-cn:iam::123456789012:role/path/logs", true),
            ("arn:aws:iam::123456789012:role/", false),
            ("arn:aws:iam::123456789012:user/logs", false),
            ("arn:aws:iam::12:role/logs", false),
            ("arn:aws:s3::123456789012:role/logs", false),
            ("logs", false),
        ] {
            assert_eq!(is_role(text), expected, "{text}");
        }
    }
}
