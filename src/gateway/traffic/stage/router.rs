//! Finds the method for a path and a verb, with API Gateway's precedence.
//!
//! The match is over path *and* verb together: a more specific resource that lacks the verb does
//! not hide a less specific one that has it. On each level a literal segment beats `{name}:suffix`,
//! then come `{name}` and `{name+}`. Within a resource a specific verb beats `ANY`.

use super::Table;
use turnpike_model::rest::{PathPart, Verb};

/// Stands for a method without a [`Verb`], which only `ANY` matches. No request can have this name.
pub(super) const OTHER_METHOD: &str = "(other)";

/// A tree of path segments, with a `T` for each method.
#[derive(Debug)]
pub struct Router<T> {
    root: Node<T>,
    /// Whether `HEAD` goes to the method for `GET`, unless the path has one for `HEAD`.
    get_includes_head: bool,
}

#[derive(Debug)]
struct Node<T> {
    literals: Table<String, Node<T>>,
    /// The variables that a suffix follows, each with that suffix. The longest comes first.
    suffixed: Vec<(String, (String, Node<T>))>,
    variable: Option<Box<(String, Node<T>)>>,
    greedy: Option<Box<(String, Methods<T>)>>,
    methods: Methods<T>,
}

type Methods<T> = Vec<(Verb, T)>;

/// Values of path parameters by name, not decoded.
pub type PathParameters = Vec<(String, String)>;

/// The method for a request.
#[derive(Debug, PartialEq)]
pub struct Found<'r, T> {
    /// The method.
    pub method: &'r T,
    /// The path parameters.
    pub parameters: PathParameters,
}

impl<T> Default for Router<T> {
    fn default() -> Self {
        Self::new(false)
    }
}

impl<T> Default for Node<T> {
    fn default() -> Self {
        Self {
            literals: Table::default(),
            suffixed: Vec::new(),
            variable: None,
            greedy: None,
            methods: Vec::new(),
        }
    }
}

impl<T> Router<T> {
    pub(super) fn new(get_includes_head: bool) -> Self {
        Self { root: Node::default(), get_includes_head }
    }

    /// All methods, in no particular order.
    pub(super) fn methods(&self) -> Vec<&T> {
        let mut all = Vec::new();
        let mut nodes = vec![&self.root];
        while let Some(node) = nodes.pop() {
            let greedy = node.greedy.iter().flat_map(|it| &it.1);
            all.extend(node.methods.iter().chain(greedy).map(|(_, method)| method));
            nodes.extend(node.literals.values().chain(node.variable.iter().map(|it| &it.1)));
            nodes.extend(node.suffixed.iter().map(|(_, it)| &it.1));
        }
        all
    }

    /// Adds a method of a resource with a path such as `/pets/{petId}`.
    pub fn insert(&mut self, path: &str, verb: Verb, method: T) {
        let mut node = &mut self.root;
        for part in path.split('/').filter(|part| !part.is_empty()) {
            node = match PathPart::parse(part) {
                PathPart::Literal(_) if let Some((name, suffix)) = PathPart::suffixed(part) => {
                    let at =
                        node.suffixed.iter().position(|it| it.0 == suffix).unwrap_or_else(|| {
                            let at = node.suffixed.partition_point(|it| it.0.len() > suffix.len());
                            node.suffixed.insert(
                                at,
                                (suffix.to_owned(), (name.to_owned(), Node::default())),
                            );
                            at
                        });
                    &mut node.suffixed[at].1.1
                }
                PathPart::Literal(text) => node.literals.entry(text.to_owned()).or_default(),
                PathPart::Variable(name) => {
                    &mut node
                        .variable
                        .get_or_insert_with(|| Box::new((name.to_owned(), Node::default())))
                        .1
                }
                PathPart::Greedy(name) => {
                    // The control plane accepts a greedy part only at the end.
                    let greedy =
                        node.greedy.get_or_insert_with(|| Box::new((name.to_owned(), Vec::new())));
                    greedy.1.push((verb, method));
                    return;
                }
            };
        }
        node.methods.push((verb, method));
    }

    /// The method that was added for a resource's path and a verb.
    pub(super) fn get(&self, path: &str, verb: Verb) -> Option<&T> {
        let mut node = &self.root;
        let mut methods = &node.methods;
        for part in path.split('/').filter(|part| !part.is_empty()) {
            node = match PathPart::parse(part) {
                PathPart::Literal(_) if let Some((_, suffix)) = PathPart::suffixed(part) => {
                    &node.suffixed.iter().find(|it| it.0 == suffix)?.1.1
                }
                PathPart::Literal(text) => node.literals.get(text)?,
                PathPart::Variable(_) => &node.variable.as_ref()?.1,
                PathPart::Greedy(_) => {
                    methods = &node.greedy.as_ref()?.1;
                    break;
                }
            };
            methods = &node.methods;
        }
        methods.iter().find(|(known, _)| *known == verb).map(|(_, method)| method)
    }

    /// Finds the method for a path and a verb, both as they were sent.
    ///
    /// Slashes at the start and one at the end are ignored. Those within a greedy match are kept.
    pub fn find<'r>(&'r self, path: &str, verb: &str) -> Option<Found<'r, T>> {
        self.find_exactly(path.strip_suffix('/').unwrap_or(path), verb)
    }

    /// The same where a slash at the end counts, as it does in HTTP APIs.
    pub fn find_exactly<'r>(&'r self, path: &str, verb: &str) -> Option<Found<'r, T>> {
        self.find_among(path, verb, |_| true)
    }

    /// Like `find_exactly`, but as if only the methods existed that `is_known` accepts.
    #[inline]
    pub(super) fn find_among<'r>(
        &'r self,
        path: &str,
        verb: &str,
        is_known: impl Fn(&T) -> bool + Copy,
    ) -> Option<Found<'r, T>> {
        let path = path.trim_start_matches('/');
        let mut parameters = Vec::new();
        let known = Verb::parse(verb).filter(|verb| *verb != Verb::Any);
        let verb = known.or_else(|| (verb == OTHER_METHOD).then_some(Verb::Any))?;
        let rest = (!path.is_empty()).then_some(path);
        let next = (verb == Verb::Head && self.get_includes_head).then_some(Verb::Get);
        let method = self.root.find(rest, (verb, next), is_known, &mut parameters)?;
        parameters.reverse();
        Some(Found { method, parameters })
    }
}

impl<T> Node<T> {
    /// Recursion is as deep as the tree, whose depth is limited by the maximum length of a resource
    /// path.
    fn find(
        &self,
        rest: Option<&str>,
        verb: (Verb, Option<Verb>),
        is_known: impl Fn(&T) -> bool + Copy,
        parameters: &mut PathParameters,
    ) -> Option<&T> {
        let Some(rest) = rest else {
            return pick(&self.methods, verb, is_known);
        };
        // Segments are short: `split_once` takes longer to begin than this takes in all.
        let (segment, after) = rest.split_at(rest.bytes().take_while(|byte| *byte != b'/').count());
        let after = after.get(1..);
        if let Some(found) =
            self.literals.get(segment).and_then(|node| node.find(after, verb, is_known, parameters))
        {
            return Some(found);
        }
        for (suffix, (name, node)) in &self.suffixed {
            if let Some(value) = segment.strip_suffix(suffix).filter(|it| !it.is_empty())
                && let Some(found) = node.find(after, verb, is_known, parameters)
            {
                parameters.push((name.clone(), value.to_owned()));
                return Some(found);
            }
        }
        if let Some((name, node)) = self.variable.as_deref()
            && !segment.is_empty()
            && let Some(found) = node.find(after, verb, is_known, parameters)
        {
            parameters.push((name.clone(), segment.to_owned()));
            return Some(found);
        }
        let (name, methods) = self.greedy.as_deref().filter(|_| !rest.is_empty())?;
        let found = pick(methods, verb, is_known)?;
        parameters.push((name.clone(), rest.to_owned()));
        Some(found)
    }
}

fn pick<T>(
    methods: &Methods<T>,
    (verb, next): (Verb, Option<Verb>),
    is_known: impl Fn(&T) -> bool,
) -> Option<&T> {
    let with = |wanted| {
        methods.iter().find(|(own, it)| *own == wanted && is_known(it)).map(|(_, method)| method)
    };
    with(verb).or_else(|| with(next?)).or_else(|| with(Verb::Any))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(
        resources: &[(&str, Verb)],
        request: (&str, &str),
        expected: Option<(&str, &[(&str, &str)])>,
    ) {
        for order in [false, true] {
            let mut router = Router::default();
            let mut resources = resources.to_vec();
            if order {
                resources.reverse();
            }
            for (path, verb) in &resources {
                assert_eq!(router.get(path, *verb), None);
                router.insert(path, *verb, format!("{verb} {path}"));
            }
            for (path, verb) in resources {
                assert_eq!(router.get(path, verb), Some(&format!("{verb} {path}")));
            }
            let found = router.find(request.1, request.0);
            let found = found.as_ref().map(|found| {
                let parameters: Vec<_> = found
                    .parameters
                    .iter()
                    .map(|(name, value)| (name.as_str(), value.as_str()))
                    .collect();
                (found.method.as_str(), parameters)
            });
            let expected = expected.map(|(method, parameters)| (method, parameters.to_vec()));
            assert_eq!(found, expected, "{request:?}");
        }
    }

    const GET: Verb = Verb::Get;

    #[test]
    fn the_most_specific_resource_wins_in_any_order_of_definition() {
        check(
            &[("/foo/{p}", GET), ("/foo/bar", GET)],
            ("GET", "/foo/bar"),
            Some(("GET /foo/bar", &[])),
        );
        check(
            &[("/foo/bar", GET), ("/foo/{x+}", GET)],
            ("GET", "/foo/bar"),
            Some(("GET /foo/bar", &[])),
        );
        check(
            &[("/foo/bar", GET), ("/foo/{x+}", GET)],
            ("GET", "/foo/bar/baz"),
            Some(("GET /foo/{x+}", &[("x", "bar/baz")])),
        );
        check(
            &[("/{proxy+}", GET), ("/foo/{proxy+}", GET)],
            ("GET", "/foo/bar/baz"),
            Some(("GET /foo/{proxy+}", &[("proxy", "bar/baz")])),
        );
        check(
            &[("/{a}/{b}", GET), ("/{a}/bar", GET)],
            ("GET", "/foo/bar"),
            Some(("GET /{a}/bar", &[("a", "foo")])),
        );
        check(
            &[("/foo/{a}/{b}", GET), ("/foo/{a}/baz", GET)],
            ("GET", "/foo/x/baz"),
            Some(("GET /foo/{a}/baz", &[("a", "x")])),
        );
        let api = [("/{a}", GET), ("/{a}.gz", GET), ("/{a}.tar.gz", GET), ("/b.gz", GET)];
        check(&api, ("GET", "/c.tar.gz"), Some(("GET /{a}.tar.gz", &[("a", "c")])));
        check(&api, ("GET", "/c.gz"), Some(("GET /{a}.gz", &[("a", "c")])));
        check(&api, ("GET", "/b.gz"), Some(("GET /b.gz", &[])));
        check(&api, ("GET", "/.gz"), Some(("GET /{a}", &[("a", ".gz")])));
        check(&[("/{proxy+}", GET)], ("GET", "/"), None);
        check(&[("/", GET)], ("GET", "/"), Some(("GET /", &[])));
        check(&[("/", GET)], ("GET", ""), Some(("GET /", &[])));
    }

    #[test]
    fn a_resource_without_the_verb_does_not_hide_one_that_has_it() {
        let api = [("/{proxy+}", Verb::Options), ("/foo", Verb::Post), ("/foo/bar", Verb::Any)];
        check(&api, ("GET", "/foo"), None);
        check(&api, ("OPTIONS", "/foo"), Some(("OPTIONS /{proxy+}", &[("proxy", "foo")])));
        check(&api, ("POST", "/foo"), Some(("POST /foo", &[])));
        check(&api, ("OPTIONS", "/foo/bar"), Some(("ANY /foo/bar", &[])));
        check(&[("/a", Verb::Any), ("/a", GET)], ("GET", "/a"), Some(("GET /a", &[])));
        check(&[("/a", GET)], ("HEAD", "/a"), None);
        check(&[("/a", Verb::Any)], ("BREW", "/a"), None);
        check(&[("/a", Verb::Any)], ("ANY", "/a"), None);
    }

    #[test]
    fn slashes_and_escapes_stay_as_they_were_sent() {
        let api = [("/p/{x+}", GET), ("/q/{id}", GET)];
        check(&api, ("GET", "/p/a/"), Some(("GET /p/{x+}", &[("x", "a")])));
        check(&api, ("GET", "//p/a//b"), Some(("GET /p/{x+}", &[("x", "a//b")])));
        check(&api, ("GET", "/q/a%2Fb"), Some(("GET /q/{id}", &[("id", "a%2Fb")])));
        check(&api, ("GET", "/q/x/"), Some(("GET /q/{id}", &[("id", "x")])));
        check(&api, ("GET", "/Q/x"), None);
        check(&api, ("GET", "/q//"), None);
        check(&api, ("GET", "/p//"), None);
        check(&api, ("GET", "/p///"), Some(("GET /p/{x+}", &[("x", "/")])));
    }
}
