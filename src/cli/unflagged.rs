//! Which settings have no flag: secrets, because everybody on a machine sees the flags of its
//! processes, and what must not be set by mistake.

/// A setting that has no flag.
#[derive(Debug, PartialEq)]
pub(super) struct Unflagged {
    /// Its name in the settings file; its variable is called the same, in capitals.
    pub(super) name: &'static str,
    pub(super) is_secret: bool,
    pub(super) default: Option<&'static str>,
}

pub(super) const CLUSTER_SECRET: Unflagged = Unflagged::secret("cluster-secret");
pub(super) const NEXT_CLUSTER_SECRET: Unflagged = Unflagged::secret("next-cluster-secret");
pub(super) const JOIN_TOKEN: Unflagged = Unflagged::secret("join-token");
pub(super) const ROOT_ACCESS_KEY_ID: Unflagged = Unflagged::secret("root-access-key-id");
pub(super) const ROOT_SECRET_ACCESS_KEY: Unflagged = Unflagged::secret("root-secret-access-key");
pub(super) const ENCRYPTION_KEY: Unflagged = Unflagged::secret("encryption-key");
pub(super) const ADMIN_AUTH: Unflagged =
    Unflagged { name: "admin-auth", is_secret: false, default: Some("on") };

impl Unflagged {
    pub(super) const ALL: [Self; 7] = [
        CLUSTER_SECRET,
        NEXT_CLUSTER_SECRET,
        JOIN_TOKEN,
        ROOT_ACCESS_KEY_ID,
        ROOT_SECRET_ACCESS_KEY,
        ENCRYPTION_KEY,
        ADMIN_AUTH,
    ];

    const fn secret(name: &'static str) -> Self {
        Self { name, is_secret: true, default: None }
    }

    pub(super) fn find(name: &str) -> Option<&'static Self> {
        const ALL: &[Unflagged] = &Unflagged::ALL;
        ALL.iter().find(|setting| setting.name == name)
    }

    /// The name of its variable.
    pub(super) fn variable(&self) -> String {
        format!("TURNPIKE_{}", self.name.to_uppercase().replace('-', "_"))
    }

    /// What its variable says. One that is empty says nothing; the cluster's secret must not be
    /// empty by mistake, since a first node would make another one.
    pub(super) fn read_variable(&self) -> Option<String> {
        let text = std::env::var(self.variable()).ok();
        text.filter(|text| !text.is_empty() || *self == CLUSTER_SECRET)
    }
}
