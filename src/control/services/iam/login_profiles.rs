//! Login profiles: the passwords with which users sign in to the console.

use std::ops::RangeInclusive;

use super::entities::Entity;
use super::{Target, errors};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::query::Output;
use turnpike_control::wire::{Error, Members};
use turnpike_iam::{LoginProfile, PasswordError, PasswordHash};
use turnpike_model::iam::User;
use turnpike_observe::clock::rfc3339;

/// Length of a password, in characters.
const LENGTH: RangeInclusive<usize> = 8..=128;
/// Minimum number of kinds of characters in a password.
const KINDS: usize = 3;

impl Target<'_> {
    /// Writes the user too, so that it is not deleted at the same time.
    pub(super) async fn create_login_profile(&self) -> Output {
        let profile = LoginProfile {
            created: self.now(),
            must_change: self.form.is_set("PasswordResetRequired"),
            password: hashed(self.text("Password")).await?,
        };
        self.change(|documents| {
            let found = User::named(self, documents)?;
            let (user, key) = (&found.value, LoginProfile::key(&found.value));
            if documents.exists(&key) {
                let message = format!("Login Profile for user {} already exists.", user.name);
                return Err(errors::exists(message));
            }
            let edit = Edit::new().update(&keys::user(&user.name), &found, user);
            Ok((edit.create(&key, &profile), Some(shown(user, &profile))))
        })
        .await
    }

    /// Shows nothing of the password.
    pub(super) fn get_login_profile(&self) -> Output {
        let (user, found) = self.read(|documents| self.profile(documents))?;
        Ok(Some(shown(&user, &found.value)))
    }

    /// A new password ends the sessions that the old one has begun.
    pub(super) async fn update_login_profile(&self) -> Output {
        let (user, found) = self.read(|documents| self.profile(documents))?;
        let mut profile = found.value.clone();
        if let Some(password) = self.form.get("Password") {
            profile.password = hashed(password).await?;
        }
        if self.form.get("PasswordResetRequired").is_some() {
            profile.must_change = self.form.is_set("PasswordResetRequired");
        }
        let edit = Edit::new().update(&LoginProfile::key(&user), &found, &profile);
        self.change_alone(|_| Ok(edit)).await
    }

    /// Ends the sessions that the password has begun.
    pub(super) async fn delete_login_profile(&self) -> Output {
        self.change_alone(|documents| {
            let (user, found) = self.profile(documents)?;
            Ok(Edit::new().delete(&LoginProfile::key(&user), &found))
        })
        .await
    }

    /// Changes the caller's own password.
    pub(super) async fn change_password(&self) -> Output {
        self.user_name().map_err(|_| {
            Error::told(400, "InvalidUserType", "Only IAM Users can change their own password.")
        })?;
        let (user, found) = self.read(|documents| self.profile(documents))?;
        let old = self.text("OldPassword");
        self.control.iam.check_password(&user.name, old, None).await.map_err(refused)?;
        let password = hashed(self.text("NewPassword")).await?;
        let profile = LoginProfile { password, must_change: false, ..found.value };
        let edit = Edit::new().update(&LoginProfile::key(&user), &found, &profile);
        self.change_alone(|_| Ok(edit)).await
    }

    fn profile(&self, documents: &Documents<'_>) -> Result<(User, Stored<LoginProfile>), Error> {
        let user = User::named(self, documents)?.value;
        let found = documents.get(&LoginProfile::key(&user))?;
        let found = found.ok_or_else(|| errors::no_such("login profile for user", &user.name))?;
        Ok((user, found))
    }
}

/// The hash of a password that AWS's default policy accepts.
async fn hashed(password: &str) -> Result<PasswordHash, Error> {
    let kinds: [fn(char) -> bool; 4] =
        [char::is_uppercase, char::is_lowercase, char::is_numeric, |it| !it.is_alphanumeric()];
    let kinds = kinds.into_iter().filter(|kind| password.contains(*kind)).count();
    if !LENGTH.contains(&password.chars().count()) || kinds < KINDS {
        let message = "A password must have 8 to 128 characters and include at least three of the \
                       following: uppercase letters, lowercase letters, digits, symbols.";
        return Err(Error::told(400, "PasswordPolicyViolation", message));
    }
    PasswordHash::new(password).await.map_err(refused)
}

fn refused(error: PasswordError) -> Error {
    match error {
        PasswordError::Wrong => Error::access_denied("The old password is incorrect.".to_owned()),
        PasswordError::Throttled => Error::told(400, "Throttling", error.to_string()),
    }
}

fn shown(user: &User, profile: &LoginProfile) -> Members {
    let members = Members::new()
        .set("UserName", user.name.as_str())
        .set("CreateDate", rfc3339(profile.created))
        .set("PasswordResetRequired", profile.must_change);
    Members::new().set("LoginProfile", members)
}
