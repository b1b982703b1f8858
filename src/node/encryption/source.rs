//! Where a node gets the operator's keys from. A file or a command is asked again when the keys are
//! changed, while the node runs.

use std::path::PathBuf;
use std::process::Stdio;
use std::str::FromStr;
use std::time::Duration;

use tokio::fs::File;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::Command;
use tokio::time::timeout;

use turnpike_catalog::{OperatorKeyError, OperatorKeys};
use turnpike_control::text_file::{self, NotText};

/// Timeout for the command.
const COMMAND: Duration = Duration::from_secs(20);
/// Maximum size of what the file has or the command prints, in bytes.
const MAX_SIZE: u64 = 64 << 10;

/// Where the operator's keys are.
#[derive(Clone, Debug)]
pub enum KeySource {
    /// In the settings: they stay the same while the node runs.
    Given(OperatorKeys),
    /// In a file.
    File(PathBuf),
    /// In what a command prints.
    Command(KeyCommand),
}

/// A command with its arguments, run without a shell.
#[derive(Clone, Debug, PartialEq)]
pub struct KeyCommand {
    program: String,
    arguments: Vec<String>,
}

impl FromStr for KeyCommand {
    type Err = &'static str;

    /// Splits words as a shell does, and expands nothing.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let words = shlex::split(text)
            .ok_or("the command has an unclosed quote or a trailing backslash")?;
        let mut words = words.into_iter();
        let program = words.next().ok_or("the command is empty")?;
        Ok(Self { program, arguments: words.collect() })
    }
}

/// The operator's keys can't be read. Nothing of them is in the message.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The file.
    #[error("can't read the encryption key in {path}")]
    File {
        /// The file's path.
        path: String,
        /// Why not.
        #[source]
        source: std::io::Error,
    },
    /// The command could not be started, or its output not be read.
    #[error("can't run the encryption key command {program}")]
    Run {
        /// The program.
        program: String,
        /// Why not.
        #[source]
        source: std::io::Error,
    },
    /// The command failed.
    #[error("the encryption key command {program} failed with {status}")]
    Failed {
        /// The program.
        program: String,
        /// How it ended.
        status: std::process::ExitStatus,
    },
    /// The command took too long.
    #[error("the encryption key command {0} did not finish within {COMMAND:?}")]
    Slow(String),
    /// There is more than keys.
    #[error("the encryption key from {0} is larger than the limit of {MAX_SIZE} bytes")]
    TooLong(String),
    /// It is not a text.
    #[error("invalid encryption key from {0}")]
    Text(String, #[source] NotText),
    /// It is not a key.
    #[error("invalid encryption key from {0}")]
    Key(String, #[source] OperatorKeyError),
}

impl KeySource {
    /// Reads the keys.
    pub async fn read(&self) -> Result<OperatorKeys, SourceError> {
        let (place, bytes) = match self {
            Self::Given(keys) => return Ok(keys.clone()),
            Self::File(path) => {
                let path = path.display().to_string();
                let read = async { limited(File::open(&path).await?).await };
                let bytes = read.await;
                let failed = |source| SourceError::File { path: path.clone(), source };
                (path.clone(), bytes.map_err(failed)?)
            }
            Self::Command(command) => {
                let program = command.program.clone();
                let printed = timeout(COMMAND, command.run()).await;
                let printed = printed.unwrap_or_else(|_| Err(SourceError::Slow(program.clone())));
                (program, printed?)
            }
        };
        if bytes.len() as u64 > MAX_SIZE {
            return Err(SourceError::TooLong(place));
        }
        let text = match text_file::decode(&bytes) {
            Ok(text) => text,
            Err(error) => return Err(SourceError::Text(place, error)),
        };
        OperatorKeys::parse(&text).map_err(|error| SourceError::Key(place, error))
    }
}

impl KeyCommand {
    /// What the command prints. It is killed if nobody waits for it any more. Its error output may
    /// show the key, and goes nowhere.
    async fn run(&self) -> Result<Vec<u8>, SourceError> {
        let program = || self.program.clone();
        let failed = |source| SourceError::Run { program: program(), source };
        let mut child = Command::new(&self.program)
            .args(&self.arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .kill_on_drop(true)
            .spawn()
            .map_err(failed)?;
        let mut printed = Vec::new();
        if let Some(stdout) = child.stdout.take() {
            printed = limited(stdout).await.map_err(failed)?;
        }
        let status = child.wait().await.map_err(failed)?;
        // One that prints too much ends because nobody reads it.
        if status.success() || printed.len() as u64 > MAX_SIZE {
            return Ok(printed);
        }
        Err(SourceError::Failed { program: program(), status })
    }
}

/// Reads one byte more than there may be, at most.
async fn limited(from: impl AsyncRead + Unpin) -> std::io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(MAX_SIZE + 1).read_to_end(&mut bytes).await?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "a key of 32 characters, or of more";

    #[test]
    fn commands_are_split_as_a_shell_does_and_nothing_is_expanded() {
        for (text, expected) in [
            ("vault kv get 'secret/turn pike'", Ok(&["kv", "get", "secret/turn pike"][..])),
            ("echo $HOME *", Ok(&["$HOME", "*"])),
            ("", Err("the command is empty")),
            ("echo 'x", Err("the command has an unclosed quote or a trailing backslash")),
        ] {
            let arguments = text.parse::<KeyCommand>().map(|command| command.arguments);
            let expected = expected.map(|words| words.iter().map(ToString::to_string).collect());
            assert_eq!(arguments, expected, "{text}");
        }
    }

    #[tokio::test]
    async fn keys_are_read_and_never_shown() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("key");
        let printing = |text: &str| KeySource::Command(text.parse().expect("a command"));
        for (content, command, expected) in [
            (KEY, "cat FILE", Ok(())),
            (&KEY[..9], "cat FILE", Err("line 1: an encryption key must have at least 32")),
            ("", "cat FILE", Err("the file contains no encryption key")),
            (&KEY.repeat(9999), "cat FILE", Err("is larger than the limit")),
            (KEY, "cat FILE FILE.missing", Err("failed with exit status: 1")),
            (KEY, "FILE.missing", Err("No such file")),
        ] {
            std::fs::write(&file, content).expect("written");
            let command = command.replace("FILE", &file.display().to_string());
            let read = printing(&command).read().await.map(|_| ()).map_err(|error| {
                let error = anyhow::Error::from(error);
                error.chain().map(ToString::to_string).collect::<Vec<_>>().join(": ")
            });
            match (&read, expected) {
                (Ok(()), Ok(())) => {}
                (Err(error), Err(part)) if error.contains(part) => {
                    assert!(!error.contains(&KEY[..9]), "{error}");
                }
                _ => panic!("{command}: {read:?}"),
            }
        }
        std::fs::write(&file, KEY).expect("written");
        let keys = KeySource::File(file).read().await.expect("a key");
        assert_eq!(keys, OperatorKeys::parse(KEY).expect("a key"));
    }
}
