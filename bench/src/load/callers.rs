//! The callers of a load, of which a few send most requests.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::Context as _;

/// One header field for each caller, from the busiest to the rarest.
pub(super) struct Callers {
    fields: Vec<String>,
    /// The next caller, if they call in turn.
    turn: Option<AtomicUsize>,
}

impl Callers {
    pub(super) fn read(file: &Path, in_turn: bool) -> anyhow::Result<Callers> {
        let text = std::fs::read_to_string(file)
            .with_context(|| format!("cannot read {}", file.display()))?;
        let fields: Vec<String> = text.lines().map(str::to_owned).collect();
        let is_valid = !fields.is_empty() && fields.iter().all(|field| field.contains(':'));
        anyhow::ensure!(is_valid, "the file of --callers needs `Name: value` in each line");
        Ok(Callers { fields, turn: in_turn.then(AtomicUsize::default) })
    }

    /// Adds the next caller's field to a request without a body.
    pub(super) fn identify(&self, request: &[u8]) -> Vec<u8> {
        let index = match &self.turn {
            Some(turn) => turn.fetch_add(1, Ordering::Relaxed) % self.fields.len(),
            None => zipf(self.fields.len(), rand::random()),
        };
        let head = request.strip_suffix(b"\r\n").unwrap_or(request);
        [head, self.fields[index].as_bytes(), b"\r\n\r\n"].concat()
    }
}

/// Maps a uniform number below 1 to an index, whose share is about inverse to its rank (Zipf's law).
fn zipf(count: usize, uniform: f64) -> usize {
    (((count + 1) as f64).powf(uniform) as usize).clamp(1, count) - 1
}

#[cfg(test)]
mod tests {
    use super::zipf;

    #[test]
    fn each_tenfold_of_ranks_sends_an_equal_share() {
        let indexes = [0.0, 0.34, 0.667, 0.999_999].map(|uniform| zipf(1000, uniform));
        assert_eq!(indexes, [0, 9, 99, 999]);
    }
}
