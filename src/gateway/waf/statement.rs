//! Evaluates the statement of a rule.

use std::sync::Arc;

use percent_encoding::percent_decode;
use turnpike_model::readings::{PathReading, is_intended};

use crate::addresses::{Forwarded, IpSet};
use crate::aggregation::Aggregation;
use crate::attacks::{Check, Signature, Values};
use crate::field::{Field, Workspace};
use crate::geo::{self, Locator};
use crate::labels::Selection;
use crate::rates::{RateRule, Rates};
use crate::request::Request;
use crate::spellings::Spellings;
use crate::text_test::TextTest;
use crate::transform::Transformations;

/// The effort of making one byte of a path's variant.
const PROBE_EFFORT: usize = 40;

pub(crate) enum Statement {
    /// Matches every request, for the default action.
    Always,
    Text(Text),
    /// A test of the path with capital letters, and the same test in lowercase. The second one only
    /// stops requests: backends that ignore case serve `/getsecret` as `/getSecret`.
    MixedCase(Box<[Statement; 2]>),
    Addresses(Arc<IpSet>, Option<Forwarded>),
    /// Matches if one of these earlier rules has matched.
    Label(Vec<usize>),
    /// Matches if an earlier geo match has added one of these labels.
    GeoLabel(Box<Selection>),
    Countries(Vec<String>, Locator),
    Injection(Box<Injection>),
    /// A rule of a managed group, and the group's scope.
    Managed(Check, Arc<Statement>),
    Rate(Box<Rate>),
    And(Vec<Statement>),
    Or(Vec<Statement>),
    Not(Box<Statement>),
}

pub(crate) struct Text {
    pub(crate) field: Field,
    pub(crate) steps: Transformations,
    pub(crate) test: TextTest,
    /// The worst effort for one byte of a value.
    pub(crate) weight: usize,
}

/// A search for SQL injection or XSS.
pub(crate) struct Injection {
    pub(crate) field: Field,
    pub(crate) steps: Transformations,
    pub(crate) signatures: Vec<&'static Signature>,
    /// The effort of transforming and splitting one byte.
    pub(crate) weight: usize,
}

pub(crate) struct Rate {
    pub(crate) rule: RateRule,
    pub(crate) aggregation: Aggregation,
    pub(crate) scope: Statement,
}

/// The request and the state that a statement is evaluated against.
#[derive(Clone, Copy)]
pub(crate) struct Subject<'s> {
    pub(crate) request: &'s Request<'s>,
    pub(crate) rates: &'s Rates,
    /// The earlier rules that have matched the request as it was sent.
    pub(crate) matched: &'s [usize],
    /// The earlier rules whose result depends on the reading.
    pub(crate) doubtful: &'s [usize],
    pub(crate) space: &'s Workspace,
    pub(crate) readings: Readings,
}

/// The readings of a request that a statement has to match.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Readings {
    /// One is enough, because a match stops the request.
    Any,
    /// Only the request as it was sent counts.
    Sent,
    /// Also those that omit a part of the path, because a match helps the request to pass.
    All,
}

impl Readings {
    fn negated(self) -> Self {
        match self {
            Self::Any => Self::All,
            Self::Sent => Self::Sent,
            Self::All => Self::Any,
        }
    }
}

impl Text {
    #[inline(always)]
    fn matches(&self, request: &Request<'_>, space: &Workspace) -> bool {
        let Self { field, steps, test, weight } = self;
        field.any(request, space, |value| {
            (*weight == 0 || space.effort.spend(weight * (value.len() + 1)))
                && if steps.is_empty() {
                    test.holds(value)
                } else {
                    test.holds(&steps.apply(value))
                }
        })
    }

    /// Whether the transformations keep a path's semicolons. Otherwise, the test only seems to ask
    /// for them.
    fn sees_semicolons(&self, path: &str) -> bool {
        let count = |text: &[u8]| percent_decode(text).filter(|byte| *byte == b';').count();
        count(&self.steps.apply(path.as_bytes())) == count(path.as_bytes())
    }

    /// A statement that asks for a part of the path need not match the readings that omit it.
    #[inline(never)]
    fn matches_spellings(&self, subject: &Subject<'_>, spellings: &Spellings) -> bool {
        let Subject { request, space, readings, .. } = *subject;
        let as_sent = self.matches(request, space);
        let matches_path = |path: &str| self.matches(&Request { path, ..*request }, space);
        let probe =
            |path: &str| space.effort.spend(PROBE_EFFORT * path.len()) && matches_path(path);
        match (&self.field, &spellings.headers) {
            _ if readings == Readings::Sent || matches!(self.test, TextTest::Size(..)) => as_sent,
            (Field::Path, _) => {
                let has_matched = if readings == Readings::All {
                    as_sent
                        && (spellings.shortened.iter().all(|it| matches_path(it))
                            || (probe(request.path)
                                && self.sees_semicolons(request.path)
                                && is_intended(request.path, &probe)))
                } else {
                    let others = spellings.paths.as_ref();
                    as_sent || others.is_none_or(|all| all.iter().any(|it| matches_path(it)))
                };
                if has_matched != as_sent && !space.effort.is_interrupted() {
                    space.has_reread_path.set(true);
                }
                has_matched
            }
            (Field::Header(_) | Field::Headers(_), Some(headers)) if readings == Readings::Any => {
                as_sent || self.matches(&Request { headers, ..*request }, space)
            }
            _ => as_sent,
        }
    }
}

impl Injection {
    /// A tokenizer reads only the start of a value, so a field with several values is split.
    fn split(&self, text: &[u8], request: &Request<'_>) -> Values {
        let mut values = Values::default();
        match &self.field {
            Field::Path => values.add_path(text),
            Field::Query => values.add_form(text),
            Field::Body(_) => values.add_document(text, &request.content_type()),
            Field::Header(name) if name.is("cookie") => values.add_pairs(text, b';'),
            _ => values.add(text),
        }
        values
    }

    fn matches(&self, request: &Request<'_>, space: &Workspace) -> bool {
        self.field.any(request, space, |text| {
            if !space.effort.spend(self.weight * (text.len() + 1)) {
                return false;
            }
            // Decoding first can shift quotes and separators, and splitting first can cut an entity.
            // Multipart data is always split first, because transformations change its delimiters.
            let pieces = self.split(text, request);
            let whole =
                (!pieces.are_parts).then(|| self.steps.apply(text)).filter(|it| **it != *text);
            let mut values = whole.map(|it| self.split(&it, request)).unwrap_or_default();
            pieces.iter().for_each(|it| values.add(&self.steps.apply(it)));
            self.signatures.iter().any(|it| it.matches(&values, &space.effort))
        })
    }
}

impl Statement {
    /// The most common statements are evaluated in the caller's loop, without a call.
    #[inline(always)]
    pub(crate) fn matches(&self, subject: &Subject<'_>) -> bool {
        match self {
            Self::Always => true,
            Self::Text(text) => match subject.request.spellings {
                None => text.matches(subject.request, subject.space),
                Some(spellings) => text.matches_spellings(subject, spellings),
            },
            _ => self.other_matches(subject),
        }
    }

    pub(crate) fn other_matches(&self, subject: &Subject<'_>) -> bool {
        let Subject { request, rates, matched, doubtful, space, readings } = *subject;
        match self {
            Self::Always | Self::Text(..) => self.matches(subject),
            Self::MixedCase(both) => both[0].matches(subject) || both[1].stops_other_case(subject),
            Self::Addresses(set, None) => set.contains(request.address),
            Self::Addresses(set, Some(header)) => header
                .any(request, |address| address.map_or(header.fallback, |it| set.contains(it))),
            Self::Label(rules) => match readings {
                Readings::Any => matched.iter().chain(doubtful).any(|it| rules.contains(it)),
                Readings::Sent => matched.iter().any(|it| rules.contains(it)),
                Readings::All => {
                    matched.iter().any(|it| rules.contains(it) && !doubtful.contains(it))
                }
            },
            Self::GeoLabel(it) => {
                space.effort.spend(3 * geo::EFFORT * it.locators.len())
                    && it.geo_labels(request).next().is_some()
            }
            Self::Countries(codes, locator) => {
                space.effort.spend(geo::EFFORT) && locator.is_in(request, codes)
            }
            Self::Injection(it) => {
                let folded = request.spellings.and_then(|it| it.headers.as_ref());
                let is_header = matches!(it.field, Field::Header(_) | Field::Headers(_));
                it.matches(request, space)
                    || (is_header
                        && readings == Readings::Any
                        && folded.is_some_and(|headers| {
                            it.matches(&Request { headers, ..*request }, space)
                        }))
            }
            Self::Managed(check, scope) => {
                scope.matches(subject)
                    && check.matches(request, space.parts.get_or_init(Box::default), &space.effort)
            }
            Self::Rate(rate) => {
                // A rule that is interrupted runs again, and must not count twice.
                rate.scope.matches(subject)
                    && !space.effort.is_interrupted()
                    && (rate.aggregation).count(request, matched, |key| {
                        let is_limited = rates.count(&rate.rule, key, request.now);
                        if is_limited {
                            let is_within = rates.is_within_limit(&rate.rule, key, request.now);
                            space.is_within_rate.set(is_within);
                        }
                        is_limited
                    })
            }
            Self::And(all) => all.iter().all(|statement| statement.matches(subject)),
            Self::Or(all) => all.iter().any(|statement| statement.matches(subject)),
            Self::Not(statement) => {
                !statement.matches(&Subject { readings: readings.negated(), ..*subject })
            }
        }
    }

    /// Evaluates the lowercase test of [`Self::MixedCase`].
    fn stops_other_case(&self, subject: &Subject<'_>) -> bool {
        let has_matched = subject.readings == Readings::Any
            && subject.request.paths == PathReading::Any
            && self.matches(subject);
        if has_matched {
            subject.space.has_reread_path.set(true);
        }
        has_matched
    }

    pub(crate) fn reads_body(&self) -> bool {
        match self {
            Self::Text(text) => matches!(text.field, Field::Body(_) | Field::Json(_)),
            Self::Injection(it) => matches!(it.field, Field::Body(_) | Field::Json(_)),
            Self::Managed(check, scope) => check.reads_body() || scope.reads_body(),
            Self::Rate(rate) => rate.scope.reads_body(),
            Self::And(all) | Self::Or(all) => all.iter().any(Self::reads_body),
            Self::Not(statement) => statement.reads_body(),
            Self::Always
            | Self::MixedCase(_)
            | Self::Addresses(..)
            | Self::Label(_)
            | Self::GeoLabel(_)
            | Self::Countries(..) => false,
        }
    }
}
