//! What the caller of an operation must be allowed to do: the action with the operation's name, on
//! the ARN of what it is about (docs/internals/aws/identities.md#required-permissions).

use super::entities::{Bounded, Entity, Tagged};
use super::subject::Subject;
use super::{Target, linked_roles, tags};
use turnpike_catalog::{Documents, keys};
use turnpike_control::access::{Need, Needs};
use turnpike_control::wire::Error;
use turnpike_model::iam::{InstanceProfile, OpenIdProvider, Role, User};
use turnpike_model::rest::Strings;

/// A resource as policies see it.
#[derive(Default)]
struct Resource {
    arn: String,
    tags: Strings,
    boundary: Option<String>,
}

impl Target<'_> {
    /// The operation's action on what it is about. A rename needs it under both names.
    pub(super) fn on(&self, subject: Subject) -> Needs {
        let found = self.read(|documents| self.resource(documents, subject))?;
        let arns = [Some(found.arn.clone()), self.new_arn(&found.arn, subject)].into_iter();
        arns.flatten().map(|arn| self.need(arn, &found)).collect()
    }

    fn resource(&self, documents: &Documents<'_>, subject: Subject) -> Result<Resource, Error> {
        let below = |kind: &str| {
            let path = self.unless_empty("PathPrefix").unwrap_or_else(|| "/".to_owned());
            Ok(Resource { arn: self.control.iam.arn(kind, &path, ""), ..Resource::default() })
        };
        let at = |arn: String| Ok(Resource { arn, ..Resource::default() });
        match subject {
            Subject::User => match self.user_name() {
                Ok(name) => self.bounded::<User>(documents, &name),
                // The operation says what is wrong, or is about the root user.
                Err(_) => at(self.caller.principal.arn.clone()),
            },
            Subject::KeyOwner => {
                let key = documents.get(&keys::access_key(self.text("AccessKeyId")))?;
                match key {
                    Some(key) => self.bounded::<User>(documents, &key.value.user),
                    None => at("*".to_owned()),
                }
            }
            Subject::NewUser => at(self.created("user", "UserName")),
            Subject::NewGroup => at(self.created("group", "GroupName")),
            Subject::NewRole => at(self.created("role", "RoleName")),
            Subject::Role => self.bounded::<Role>(documents, self.text("RoleName")),
            Subject::Group => {
                let name = self.text("GroupName");
                let path = documents.get(&keys::group(name))?.map(|group| group.value.path);
                at(self.control.iam.arn("group", path.as_deref().unwrap_or("/"), name))
            }
            Subject::Policy => match self.form.get("PolicyArn") {
                Some(arn) => {
                    let tags = self.own_policy(documents, arn).map(|found| found.value.tags);
                    let tags = tags.unwrap_or_default();
                    Ok(Resource { arn: arn.to_owned(), tags, boundary: None })
                }
                None => at(self.created("policy", "PolicyName")),
            },
            Subject::Provider => Ok(self.provider(documents)),
            Subject::Profile => match InstanceProfile::named(self, documents) {
                Ok(found) => Ok(Resource {
                    arn: self.arn(&found.value),
                    tags: found.value.tags,
                    boundary: None,
                }),
                Err(_) => at(self.created(InstanceProfile::KIND, "InstanceProfileName")),
            },
            Subject::Users => below("user"),
            Subject::Groups => below("group"),
            Subject::Roles => below("role"),
            Subject::Policies => below("policy"),
            Subject::LinkedRole => {
                let role = linked_roles::role(self.form);
                at(self.arn(&role))
            }
            Subject::Source => at(self.text("PolicySourceArn").to_owned()),
            Subject::Account => at("*".to_owned()),
        }
    }

    fn provider(&self, documents: &Documents<'_>) -> Resource {
        let Some(arn) = self.form.get("OpenIDConnectProviderArn") else {
            let name = self.form.get("Url").map_or("*", OpenIdProvider::name_of);
            let arn = self.control.iam.arn(OpenIdProvider::KIND, "/", name);
            return Resource { arn, ..Resource::default() };
        };
        let tags = OpenIdProvider::named(self, documents).map(|found| found.value.tags);
        Resource { arn: arn.to_owned(), tags: tags.unwrap_or_default(), boundary: None }
    }

    /// The ARN that something is to have that is created.
    fn created(&self, kind: &str, parameter: &str) -> String {
        self.control.iam.arn(kind, &self.path(), self.text(parameter))
    }

    /// A user or role; one that isn't there has the usual path.
    fn bounded<E: Bounded + Tagged>(
        &self,
        documents: &Documents<'_>,
        name: &str,
    ) -> Result<Resource, Error> {
        Ok(match documents.get(&E::key(name))? {
            Some(found) => Resource {
                arn: self.arn(&found.value),
                tags: found.value.tags().clone(),
                boundary: found.value.boundary().map(str::to_owned),
            },
            None => {
                Resource { arn: self.control.iam.arn(E::KIND, "/", name), ..Resource::default() }
            }
        })
    }

    /// The ARN that something is to have.
    fn new_arn(&self, old: &str, subject: Subject) -> Option<String> {
        let (kind, parameter) = match subject {
            Subject::User => ("user", "NewUserName"),
            Subject::Group => ("group", "NewGroupName"),
            _ => return None,
        };
        let (new_name, new_path) = (self.unless_empty(parameter), self.unless_empty("NewPath"));
        if new_name.is_none() && new_path.is_none() {
            return None;
        }
        let (_, resource) = old.split_once(&format!(":{kind}/"))?;
        let (path, name) = resource.rsplit_once('/').unwrap_or(("", resource));
        let path = new_path.unwrap_or_else(|| match path {
            "" => "/".to_owned(),
            path => format!("/{path}/"),
        });
        Some(self.control.iam.arn(kind, &path, new_name.as_deref().unwrap_or(name)))
    }

    /// The operation's action on `arn`, with IAM's condition keys. `iam:PermissionsBoundary` is the
    /// boundary that the call sets, or else the resource's.
    fn need(&self, arn: String, resource: &Resource) -> Result<Need, Error> {
        let given = |parameter| self.form.get(parameter).map(str::to_owned);
        let boundary = given("PermissionsBoundary").or_else(|| resource.boundary.clone());
        let added = tags::read(self.form)?;
        // A user or role that is created has the call's tags.
        let is_new = matches!(self.context.operation(), "CreateUser" | "CreateRole");
        Ok(self
            .context
            .need(arn)
            .with_key("iam:policyarn", given("PolicyArn"))
            .with_key("iam:awsservicename", given("AWSServiceName"))
            .with_key("iam:permissionsboundary", boundary)
            .with_tags(&resource.tags, &added, &self.form.list("TagKeys"))
            .with_tag_values("iam:resourcetag", if is_new { &added } else { &resource.tags }))
    }
}
