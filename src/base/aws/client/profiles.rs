//! The shared configuration files of AWS's tools, `~/.aws/config` and `~/.aws/credentials`.
//!
//! Source: "Format of the shared config and credentials files", AWS SDKs and Tools Reference Guide.

use std::collections::BTreeMap;

/// The settings of one section.
pub(super) type Section = BTreeMap<String, String>;

/// The profiles and services in the shared files. Values may be secrets, so there is no `Debug`.
#[derive(Default)]
pub(super) struct Profiles {
    profiles: BTreeMap<String, Section>,
    services: BTreeMap<String, Section>,
    sso_sessions: BTreeMap<String, Section>,
}

impl Profiles {
    /// Parses both files. The credentials file has precedence.
    pub(super) fn read(config: &str, credentials: &str) -> Self {
        let mut this = Self::default();
        for (name, section) in sections(config) {
            let (kind, name) = name.split_once(char::is_whitespace).unwrap_or(("", name));
            match (kind, unquoted(name.trim())) {
                ("profile", name) => {
                    this.profiles.entry(name.to_owned()).or_default().extend(section)
                }
                ("services", name) => {
                    this.services.entry(name.to_owned()).or_default().extend(section)
                }
                ("sso-session", name) => {
                    this.sso_sessions.entry(name.to_owned()).or_default().extend(section)
                }
                ("", "default") => {
                    this.profiles.entry("default".to_owned()).or_default().extend(section)
                }
                _ => {}
            }
        }
        for (name, section) in sections(credentials) {
            this.profiles.entry(name.to_owned()).or_default().extend(section);
        }
        this
    }

    /// A profile's settings.
    pub(super) fn profile(&self, name: &str) -> Option<&Section> {
        self.profiles.get(name)
    }

    /// The settings of an `sso-session` section.
    pub(super) fn sso_session(&self, name: &str) -> Option<&Section> {
        self.sso_sessions.get(name)
    }

    /// A setting of one service, in the services section that a profile names: `endpoint_url`.
    pub(super) fn service(&self, profile: &str, service: &str, setting: &str) -> Option<&str> {
        let services = self.profiles.get(profile)?.get("services")?;
        self.services.get(services)?.get(&format!("{service}.{setting}")).map(String::as_str)
    }
}

/// Splits a file into sections with their settings. A setting that is indented further than the one
/// above it belongs to that one, and gets its name as a prefix.
fn sections(text: &str) -> Vec<(&str, Section)> {
    let mut sections: Vec<(&str, Section)> = Vec::new();
    // The last setting that belongs to a section itself, and its indentation.
    let mut above: Option<(usize, String)> = None;
    for line in text.lines() {
        let indentation = line.len() - line.trim_start().len();
        let line = line.trim();
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        let parent = above.as_ref().filter(|(above, _)| indentation > *above);
        let head = line.strip_prefix('[').filter(|_| parent.is_none());
        if let Some((name, _)) = head.and_then(|rest| rest.split_once(']')) {
            sections.push((name.trim(), Section::new()));
            above = None;
            continue;
        }
        let (Some((_, section)), Some((name, value))) = (sections.last_mut(), line.split_once('='))
        else {
            continue;
        };
        let name = name.trim().to_ascii_lowercase();
        // A space and a comment may follow.
        let comment = value.find(" #").into_iter().chain(value.find(" ;")).min();
        let value = value[..comment.unwrap_or(value.len())].trim();
        match parent {
            Some((_, parent)) => section.insert(format!("{parent}.{name}"), value.to_owned()),
            None => section.insert(name.clone(), value.to_owned()),
        };
        if parent.is_none() {
            above = Some((indentation, name));
        }
    }
    sections
}

/// The name in a section's head, which may be in quotes.
fn unquoted(name: &str) -> &str {
    let within = |quote| name.strip_prefix(quote)?.strip_suffix(quote);
    within('"').or_else(|| within('\'')).unwrap_or(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profiles_are_read_from_both_files() {
        let config = "# mine\n[default]\nregion = eu-west-1 # near\n\n[profile other]\nROLE_ARN=arn:aws:iam::1:role/r\n\
                      services = local\ns3 =\n  addressing_style = path\n[services local]\ndynamodb =\n  endpoint_url = http://h:1\n\
                      sqs = \n\tendpoint_url=http://h:2\n[sso-session x]\nregion = y\nnonsense";
        let credentials = "[default]\naws_access_key_id = A\n[other]\naws_access_key_id=B";
        let profiles = Profiles::read(config, credentials);
        for (profile, setting, expected) in [
            ("default", "region", Some("eu-west-1")),
            ("default", "aws_access_key_id", Some("A")),
            ("other", "role_arn", Some("arn:aws:iam::1:role/r")),
            ("other", "aws_access_key_id", Some("B")),
            ("other", "s3.addressing_style", Some("path")),
            ("other", "region", None),
            ("none", "region", None),
        ] {
            let found = profiles
                .profile(profile)
                .and_then(|section| section.get(setting))
                .map(String::as_str);
            assert_eq!(found, expected, "{profile} {setting}");
        }
        assert_eq!(profiles.service("other", "dynamodb", "endpoint_url"), Some("http://h:1"));
        assert_eq!(profiles.service("other", "sqs", "endpoint_url"), Some("http://h:2"));
        assert_eq!(profiles.service("default", "sqs", "endpoint_url"), None);
        assert!(Profiles::read("no section = here", "[unclosed").profile("default").is_none());
    }

    #[test]
    fn indentation_says_what_belongs_together() {
        // (the file, a setting of the profile `p`, its value)
        for (text, setting, expected) in [
            ("[p]\n  a = 1\n  b = 2", "a", Some("1")),
            ("[p]\n  a = 1\n  b = 2", "b", Some("2")),
            ("[p]\n\ta = 1\n\n\t# no\n\tb = 2", "b", Some("2")),
            ("  [p]\n  a = 1", "a", Some("1")),
            ("[o]\na = 1\n[p]\n  a = 2", "a", Some("2")),
            ("[o]\n  a = 1\n  [p]\n  a = 2", "a", Some("2")),
            ("[p]\n  s =\n    a = 1\n    b = 2\n  c = 3", "s.b", Some("2")),
            ("[p]\n  s =\n    a = 1\n    b = 2\n  c = 3", "c", Some("3")),
            ("[p]\ns =\n  [p]\nc = 3", "c", Some("3")),
            ("[p]\n  a = 1\nb = 2", "b", Some("2")),
        ] {
            let profiles = Profiles::read("", text);
            let found = profiles.profile("p").and_then(|section| section.get(setting));
            assert_eq!(found.map(String::as_str), expected, "{text}");
        }
    }

    #[test]
    fn names_may_be_in_quotes() {
        let config = "[profile \"my name\"]\nservices = my services\n[profile 'b']\na = 1\n\
                      [services \"my services\"]\nsqs =\n  endpoint_url = http://h";
        let profiles = Profiles::read(config, "[c d]\na = 1");
        assert_eq!(profiles.service("my name", "sqs", "endpoint_url"), Some("http://h"));
        assert!(["b", "c d"].iter().all(|name| profiles.profile(name).is_some()));
    }

    proptest::proptest! {
        #[test]
        fn any_text_is_read(config: String, lines in "([a-z\\[\\] =#;\\n\t]{0,80})") {
            let _ = (Profiles::read(&config, &config), Profiles::read(&lines, &lines));
        }
    }
}
