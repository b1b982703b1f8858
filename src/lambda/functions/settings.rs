//! Settings for running functions on a node.

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::credentials::CredentialsOf;
use super::isolation::{Isolation, Support};
use super::process::supervisor_command;
use super::supervisor::Confinement;
use turnpike_observe::log_event::LogEvent;
use turnpike_observe::queue::Queue;

/// Settings for functions. Most fields are flags of `turnpike serve`, where they are described.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The directory for unpacked packages and for the functions' own directories.
    pub directory: PathBuf,
    /// The user that functions run as; the node's own user if not set.
    pub user: Option<User>,
    /// The isolation of functions from the node and from each other.
    pub isolation: Isolation,
    /// Maximum number of processes, busy and idle.
    pub processes: usize,
    /// Delay before an asynchronous invocation is retried after a function error; doubled for the
    /// second retry.
    pub retry_after: Duration,
    /// Whose AWS credentials functions get.
    pub credentials: CredentialsOf,
    /// The queue for their log groups.
    pub logs: Option<Queue<LogEvent>>,
    /// Where X-Ray's SDKs send segments, as `HOST:PORT`.
    pub xray_daemon: Option<String>,
}

impl Settings {
    /// Default maximum number of processes.
    pub const PROCESSES: u32 = 64;
    /// Default delay before a retry, in seconds: AWS's minute.
    pub const RETRY_SECONDS: u64 = 60;

    /// Parses the value of the `--functions` flag: a directory, `on` for a directory below the data
    /// directory, or `off`.
    pub fn from_flag(flag: Option<PathBuf>, data: &Path) -> Option<Self> {
        let directory = flag.filter(|flag| flag != Path::new("off") && flag != Path::new(""))?;
        Some(Self {
            directory: if directory == Path::new("on") {
                data.join("functions")
            } else {
                directory
            },
            user: None,
            isolation: Isolation { hidden: vec![data.to_owned()], ..Isolation::default() },
            processes: Self::PROCESSES as usize,
            retry_after: Duration::from_secs(Self::RETRY_SECONDS),
            credentials: CredentialsOf::default(),
            logs: None,
            xray_daemon: None,
        })
    }

    /// Starts a trial process to find out which protections this host enforces.
    pub fn probe(&self) -> Support {
        let command = || supervisor_command(&Confinement { memory: 0, file: 0, user: None });
        self.isolation.probe(&self.directory, command)
    }
}

/// A user of this machine.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct User {
    /// User ID.
    pub uid: u32,
    /// Group ID.
    pub gid: u32,
}

/// The user does not exist.
#[derive(Debug, thiserror::Error)]
#[error("user {0} does not exist on this machine; expected a user name or UID:GID")]
pub struct NoUser(String);

impl User {
    /// Finds a user by name, or parses `UID:GID`.
    pub fn find(text: &str) -> Result<Self, NoUser> {
        let unknown = || NoUser(text.to_owned());
        if let Some((uid, gid)) = text.split_once(':') {
            let number = |text: &str| text.parse().map_err(|_| unknown());
            return Ok(Self { uid: number(uid)?, gid: number(gid)? });
        }
        let users = std::fs::read_to_string("/etc/passwd").map_err(|_| unknown())?;
        Self::in_passwd(&users, text).ok_or_else(unknown)
    }

    /// The nearest ancestor directory that the user may not enter, if any.
    pub(super) fn first_inaccessible(self, directory: &Path) -> std::io::Result<Option<PathBuf>> {
        for place in directory.ancestors() {
            let found = std::fs::metadata(place)?;
            // Which execute bit applies: the owner's, else the group's, else everybody's.
            let enters = match (found.uid() == self.uid, found.gid() == self.gid) {
                (true, _) => 0o100,
                (false, true) => 0o010,
                (false, false) => 0o001,
            };
            if self.uid != 0 && found.mode() & enters == 0 {
                return Ok(Some(place.to_owned()));
            }
        }
        Ok(None)
    }

    /// Finds a user in the text of `/etc/passwd`.
    fn in_passwd(users: &str, name: &str) -> Option<Self> {
        users.lines().find_map(|line| {
            let fields: Vec<&str> = line.split(':').collect();
            let [known, _, uid, gid, ..] = fields.as_slice() else { return None };
            if *known == name {
                Some(Self { uid: uid.parse().ok()?, gid: gid.parse().ok()? })
            } else {
                None
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_inaccessible_directory_is_found() {
        use std::os::unix::fs::PermissionsExt;
        let place = tempfile::tempdir().expect("a directory");
        let inside = place.path().join("inside");
        std::fs::create_dir(&inside).expect("a directory");
        let nobody = User { uid: 12345, gid: 12345 };
        for (mode, expected) in [(0o700, Some(place.path().to_owned())), (0o711, None)] {
            std::fs::set_permissions(place.path(), std::fs::Permissions::from_mode(mode))
                .expect("set");
            assert_eq!(nobody.first_inaccessible(&inside).expect("read"), expected, "{mode:o}");
        }
    }

    #[test]
    fn a_flag_is_a_directory_on_or_off() {
        let data = Path::new("/data");
        for (flag, expected) in [
            (Some("/elsewhere"), Some("/elsewhere")),
            (Some("on"), Some("/data/functions")),
            (Some("off"), None),
            (Some(""), None),
            (None, None),
        ] {
            let settings = Settings::from_flag(flag.map(PathBuf::from), data);
            assert_eq!(
                settings.map(|settings| settings.directory),
                expected.map(PathBuf::from),
                "{flag:?}"
            );
        }
    }

    #[test]
    fn users_are_found_by_name_and_by_number() {
        let list = "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65533::/:/sbin/nologin\nodd\n";
        assert_eq!(User::in_passwd(list, "nobody"), Some(User { uid: 65534, gid: 65533 }));
        assert_eq!(User::in_passwd(list, "odd"), None);
        assert_eq!(User::find("7:8").ok(), Some(User { uid: 7, gid: 8 }));
        assert!(User::find("7:x").is_err() && User::find("no-such-user-here").is_err());
    }
}
