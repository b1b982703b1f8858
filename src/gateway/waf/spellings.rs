//! The other ways in which backends may read a request (docs/security.md#ambiguous-requests).

use turnpike_http::Headers;
use turnpike_model::readings;

/// The other readings of a request's path and header names.
pub struct Spellings {
    /// All readings of the path, also in lowercase. `None` if they are too many.
    pub(crate) paths: Option<Vec<String>>,
    /// Those in which a part of the path is missing.
    pub(crate) shortened: Vec<String>,
    /// The headers with hyphens in their names, if they have other punctuation.
    pub(crate) headers: Option<Headers>,
}

impl Spellings {
    /// `None` if all backends agree, as they do for most requests. The path begins with `prefix`
    /// bytes that have only one reading, such as the stage's name.
    #[inline]
    pub fn of(path: &str, prefix: usize, headers: &Headers) -> Option<Box<Self>> {
        let is_plain = readings::is_plain(path.get(prefix..).unwrap_or(path));
        let has_odd_names = headers.has_odd_name(b"");
        (has_odd_names || !is_plain)
            .then(|| Self::new(path, prefix, has_odd_names.then(|| headers.folded())))
    }

    #[inline(never)]
    fn new(path: &str, prefix: usize, headers: Option<Headers>) -> Box<Self> {
        let (start, rest) = path.split_at_checked(prefix).unwrap_or(("", path));
        let whole = |rest: &String| [start, rest].concat();
        let paths = readings::all(rest).map(|mut all| {
            let lowercase: Vec<_> =
                all.iter().map(String::as_str).chain([rest]).map(str::to_lowercase).collect();
            all.extend(lowercase);
            all.sort_unstable();
            all.dedup();
            all.iter().filter(|it| *it != rest).map(whole).collect()
        });
        let shortened = readings::shortened(rest).iter().map(whole).collect();
        Box::new(Self { paths, shortened, headers })
    }

    /// One spelling for all that have the same readings, as far as that is possible.
    pub(crate) fn canonical<'s>(&'s self, sent: &'s str) -> &'s str {
        let Some(paths) = &self.paths else { return "" };
        let all = paths.iter().map(String::as_str).chain([sent]);
        // Lowercase letters come last in ASCII.
        all.min_by_key(|path| (path.len(), std::cmp::Reverse(*path))).unwrap_or(sent)
    }
}
