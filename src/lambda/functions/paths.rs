//! Translates Lambda's fixed paths, `/opt` and `/var/task`, to the directories of an environment.
//!
//! Functions run without a mount namespace, so those paths cannot exist for them. The node translates
//! variables, handlers and scripts. `bootstrap/preload/` translates paths inside the interpreters.

use std::path::Path;

/// Characters that can precede or follow a path in a variable or a script.
const DELIMITERS: &str = " \t\r\n:=,;\"'`()<>|&{}[]@";

/// The directories that stand for Lambda's fixed paths.
#[derive(Clone, Copy)]
pub(super) struct Paths<'a> {
    /// The function's code.
    pub(super) task: &'a Path,
    /// The merged layers, if the function has any.
    pub(super) opt: Option<&'a Path>,
}

impl Paths<'_> {
    /// Replaces the fixed paths in a variable or a script.
    pub(super) fn translate(&self, text: &str) -> String {
        let (mut translated, mut copied) = (String::new(), 0);
        for (at, _) in text.match_indices('/') {
            let before = &text[..at];
            let is_start = before.chars().next_back().is_none_or(|it| DELIMITERS.contains(it))
                // The shell's default value: ${DIRECTORY:-/opt}
                || before.ends_with(":-");
            if let Some((length, directory)) = is_start.then(|| self.find(&text[at..])).flatten() {
                translated.push_str(&text[copied..at]);
                translated.push_str(&directory.to_string_lossy());
                copied = at + length;
            }
        }
        translated + &text[copied..]
    }

    /// The length of the fixed path at the start of `text`, and the directory that replaces it.
    fn find(&self, text: &str) -> Option<(usize, &Path)> {
        let is_boundary = |next: char| next == '/' || DELIMITERS.contains(next);
        let after = |path: &str| {
            text.strip_prefix(path).filter(|rest| rest.chars().next().is_none_or(is_boundary))
        };
        if let Some(rest) = after("/var/task") {
            return Some((text.len() - rest.len(), self.task));
        }
        let (opt, rest) = (self.opt?, after("/opt")?);
        // The host may have its own software in /opt, so only the layers' entries are translated.
        let entry = rest.strip_prefix('/').and_then(|rest| rest.split(is_boundary).next());
        let is_in_layer =
            |entry: &str| entry.contains(['$', '*']) || opt.join(entry).symlink_metadata().is_ok();
        entry.is_none_or(is_in_layer).then_some((text.len() - rest.len(), opt))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_paths_are_translated_if_a_layer_has_them() {
        let opt = tempfile::tempdir().expect("a directory");
        std::fs::create_dir(opt.path().join("bin")).expect("a directory");
        let paths = Paths { task: Path::new("TASK"), opt: Some(opt.path()) };
        for (text, expected) in [
            ("/opt", "OPT"),
            ("/var/task/a:/opt/bin:/usr/bin", "TASK/a:OPT/bin:/usr/bin"),
            ("exec \"/opt/$NAME/run\" --root=/var/task\n", "exec \"OPT/$NAME/run\" --root=TASK\n"),
            ("${DIRECTORY:-/opt/bin}", "${DIRECTORY:-OPT/bin}"),
            ("/opt/of-the-host/bin", "/opt/of-the-host/bin"),
            ("/options /var/tasks é/opt/bin", "/options /var/tasks é/opt/bin"),
            ("https://opt/bin https://a/opt/bin", "https://opt/bin https://a/opt/bin"),
        ] {
            let translated = paths.translate(text).replace(&*opt.path().to_string_lossy(), "OPT");
            assert_eq!(translated, expected);
        }
        assert_eq!(Paths { opt: None, ..paths }.translate("/opt/bin"), "/opt/bin");
    }
}
