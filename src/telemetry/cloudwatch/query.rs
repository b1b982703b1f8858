//! The queries of `GetMetricData` and of alarms: statistics of metrics, and expressions over them.

use std::collections::HashSet;

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

use crate::error::{Error, ensure};
use crate::math::parser::Expression;
use crate::math::{Scope, Series, Value, search, search_key};
use crate::metric::{DAY, Metric, Unit, Window};
use crate::metrics::{Gathered, Metrics};
use crate::store::Points;
use crate::summary::Statistic;
use turnpike_model::text::is_alphanumeric_or;
use turnpike_model::work;

/// Maximum number of queries of a request, and of the metrics that one search finds.
const MAX_QUERIES: usize = 500;
/// Maximum number of searches of a request.
const MAX_SEARCHES: usize = 5;
/// Maximum number of periods of one query.
const MAX_PERIODS: i64 = 100_800;
/// The period where nothing says one, in seconds.
const DEFAULT_PERIOD: i64 = 300;

/// A statistic of a metric.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct MetricStat {
    /// The metric.
    pub metric: Metric,
    /// The period in seconds.
    pub period: i64,
    /// The name of a [`Statistic`].
    pub stat: String,
    /// The unit that values must have.
    pub unit: Option<String>,
}

/// CloudWatch's `MetricDataQuery`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Query {
    /// Its name in expressions and results.
    pub id: String,
    /// A statistic, unless it is an expression.
    pub metric_stat: Option<MetricStat>,
    /// An expression of metric math.
    pub expression: Option<String>,
    /// Its name for people.
    pub label: Option<String>,
    /// Whether its result is wanted; it is unless this is false.
    pub return_data: Option<bool>,
    /// The period of an expression, in seconds.
    pub period: Option<i64>,
}

/// Series with the IDs of their queries.
type Results = Vec<(String, Series)>;

/// Queries that were checked, for a range of time.
pub struct Queries {
    queries: Vec<Query>,
    range: (i64, i64),
    now: i64,
    /// Each behind those that it refers to.
    expressions: Vec<(String, Expression, Window)>,
    reads: Vec<Read>,
}

/// A series that comes from the stores.
struct Read {
    /// The ID of its query, or the key of its search.
    name: String,
    key: String,
    statistic: Statistic,
    unit: Option<Unit>,
    blank: Series,
}

fn in_expression(id: &str, why: impl std::fmt::Display) -> Error {
    Error::Invalid(format!("Error in expression '{id}': {why}"))
}

impl Queries {
    /// Checks queries for a range of seconds since 1970.
    pub fn new(queries: Vec<Query>, range: (i64, i64), now: i64) -> Result<Self, Error> {
        ensure(
            (1..=MAX_QUERIES).contains(&queries.len()),
            format_args!("A request must have 1 to {MAX_QUERIES} queries."),
        )?;
        let mut checked =
            Self { queries: Vec::new(), range, now, expressions: Vec::new(), reads: Vec::new() };
        let (mut ids, mut expressions, usual) =
            (HashSet::new(), Vec::new(), Self::period(&queries));
        for Query { id, metric_stat, expression, period, .. } in &queries {
            let is_name = id.len() <= 255
                && id.starts_with(|first: char| first.is_ascii_lowercase())
                && is_alphanumeric_or(id, "_");
            ensure(
                is_name,
                format_args!(
                    "The value {id} for parameter Id is not matching the expected pattern ^[a-z][a-zA-Z0-9_]*$."
                ),
            )?;
            ensure(
                ids.insert(id),
                "The values for parameter id in MetricDataQueries are not unique.",
            )?;
            match (metric_stat, expression) {
                (Some(stat), None) => {
                    stat.metric.check()?;
                    checked.read(id, stat, stat.metric.metric_name.clone())?;
                }
                (None, Some(text)) => {
                    let expression =
                        Expression::parse(text).map_err(|why| in_expression(id, why))?;
                    expressions.push((
                        id.clone(),
                        expression,
                        checked.window(period.unwrap_or(usual))?,
                    ));
                }
                _ => {
                    return Err(Error::Invalid(format!(
                        "Exactly one of MetricStat and Expression must be set in '{id}'."
                    )));
                }
            }
        }
        Ok(Self { queries, expressions: in_order(expressions)?, ..checked })
    }

    /// The longest period that one of the queries names, in seconds.
    pub(crate) fn period(queries: &[Query]) -> i64 {
        let periods = queries.iter().filter_map(|query| {
            query.metric_stat.as_ref().map(|stat| stat.period).or(query.period)
        });
        periods.max().unwrap_or(DEFAULT_PERIOD)
    }

    fn window(&self, period: i64) -> Result<Window, Error> {
        let window = Window::new(self.range, period, self.now)?;
        ensure(
            window.size() <= MAX_PERIODS,
            format_args!(
                "A query can span at most {MAX_PERIODS} periods. Use a longer period or a shorter \
                 time range."
            ),
        )?;
        Ok(window)
    }

    fn read(&mut self, name: &str, stat: &MetricStat, label: String) -> Result<(), Error> {
        self.reads.push(Read {
            name: name.to_owned(),
            key: stat.metric.key(),
            statistic: Statistic::parse(&stat.stat)?,
            unit: Unit::parse(stat.unit.as_deref())?,
            blank: Series::blank(label, self.window(stat.period)?),
        });
        Ok(())
    }

    /// Asks all nodes, and computes the results that are wanted, with the IDs of their queries.
    pub fn run(mut self, metrics: &Metrics) -> BoxFuture<'_, Result<Gathered<Results>, Error>> {
        Box::pin(async move {
            let scope = self.search(metrics).await?;
            let wanted =
                self.reads.iter().map(|read| (read.key.clone(), read.blank.window)).collect();
            let Gathered { found, silent } = metrics.points(wanted).await?;
            let compute = work::carried(move || self.compute(scope, &found));
            let computed = tokio::task::spawn_blocking(compute).await;
            Ok(Gathered {
                found: computed.map_err(|_| Error::Unavailable("The node is shutting down."))??,
                silent,
            })
        })
    }

    /// The results without any values, which shows what is wrong with expressions. Searches fail.
    pub(crate) fn try_out(&self) -> Result<Results, Error> {
        self.compute(Scope::default(), &vec![Points::new(); self.reads.len()])
    }

    /// Adds the metrics that searches find to those that are read.
    async fn search(&mut self, metrics: &Metrics) -> Result<Scope, Error> {
        let (mut scope, mut searches) = (Scope::default(), Vec::new());
        for (id, expression, window) in &self.expressions {
            for part in expression.parts() {
                let Expression::Call(name, arguments) = part else { continue };
                let (terms, stat, period) = match &arguments[..] {
                    _ if name != "SEARCH" => continue,
                    [Expression::Text(terms), Expression::Text(stat)] => {
                        (terms, stat, window.period)
                    }
                    [
                        Expression::Text(terms),
                        Expression::Text(stat),
                        Expression::Number(period),
                    ] => (terms, stat, *period as i64),
                    _ => {
                        return Err(in_expression(
                            id,
                            "SEARCH requires search terms, a statistic and a period",
                        ));
                    }
                };
                let filter = search::filter(terms).ok_or_else(|| {
                    in_expression(id, "SEARCH supports only a schema and terms joined by AND")
                })?;
                if scope.known.insert(search_key(arguments), Value::Array(Vec::new())).is_none() {
                    searches.push((search_key(arguments), filter, stat.clone(), period));
                }
            }
        }
        ensure(
            searches.len() <= MAX_SEARCHES,
            format_args!("A request can have at most {MAX_SEARCHES} searches."),
        )?;
        for (name, filter, stat, period) in searches {
            let found = metrics.list(filter, 14 * DAY, String::new(), MAX_QUERIES + 1).await;
            ensure(
                found.len() <= MAX_QUERIES,
                format_args!(
                    "A search matches more than {MAX_QUERIES} metrics. Use more specific search \
                     terms."
                ),
            )?;
            for metric in found {
                let values = metric.dimensions.iter().map(|dimension| dimension.value.as_str());
                let label =
                    values.chain([metric.metric_name.as_str()]).collect::<Vec<_>>().join(" ");
                self.read(
                    &name,
                    &MetricStat { metric, period, stat: stat.clone(), unit: None },
                    label,
                )?;
            }
        }
        Ok(scope)
    }

    fn compute(&self, mut scope: Scope, found: &[Points]) -> Result<Results, Error> {
        for (read, points) in self.reads.iter().zip(found) {
            let points = points
                .iter()
                .filter(|(_, values)| read.unit.is_none_or(|unit| unit == values.unit));
            let series = read.blank.with(
                points.filter_map(|(time, values)| Some((*time, values.get(read.statistic)?))),
            );
            if let Some(Value::Array(searched)) = scope.known.get_mut(&read.name) {
                searched.push(series);
            } else {
                scope.known.insert(read.name.clone(), Value::Single(series));
                scope.metrics.push(read.name.clone());
            }
        }
        for (id, expression, window) in &self.expressions {
            let value = scope.evaluate(expression, &Series::blank(String::new(), *window));
            scope.known.insert(id.clone(), value.map_err(|why| in_expression(id, why))?);
        }
        let mut results = Results::new();
        for Query { id, label, expression, .. } in
            self.queries.iter().filter(|query| query.return_data != Some(false))
        {
            match scope.known.remove(id) {
                Some(Value::Single(series)) => {
                    let own = if expression.is_some() { id } else { &series.label };
                    results.push((
                        id.clone(),
                        Series { label: label.as_ref().unwrap_or(own).clone(), ..series },
                    ));
                }
                Some(Value::Array(all)) => {
                    results.extend(all.into_iter().map(|series| (id.clone(), series)))
                }
                _ => {
                    return Err(in_expression(
                        id,
                        "The result must be a time series or an array of time series",
                    ));
                }
            }
        }
        Ok(results)
    }
}

/// Sorts expressions so that each comes behind those that it refers to.
fn in_order(
    expressions: Vec<(String, Expression, Window)>,
) -> Result<Vec<(String, Expression, Window)>, Error> {
    let refers_to = |expression: &Expression| -> HashSet<String> {
        let id =
            |part: &Expression| if let Expression::Id(id) = part { Some(id.clone()) } else { None };
        expression.parts().into_iter().filter_map(id).collect()
    };
    let mut left: Vec<_> = expressions.into_iter().map(|one| (refers_to(&one.1), one)).collect();
    let mut sorted = Vec::new();
    while !left.is_empty() {
        let open: HashSet<String> = left.iter().map(|(_, (id, ..))| id.clone()).collect();
        sorted.extend(
            left.extract_if(.., |(needed, _)| needed.is_disjoint(&open)).map(|(_, one)| one),
        );
        if left.len() == open.len() {
            return Err(in_expression(&left[0].1.0, "Circular dependency"));
        }
    }
    Ok(sorted)
}
