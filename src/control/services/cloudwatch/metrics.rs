//! The operations on metrics.

use serde_json::{Value, json};

use super::{Target, invalid_token};
use turnpike_cloudwatch::{Gathered, Metric, Queries, Statistic, Summary, Unit, Window};
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::typed::Typed;
use turnpike_control::wire::{Error, Page};

/// Number of metrics on a page.
const PAGE: usize = 500;
/// Maximum number of periods of `GetMetricStatistics`.
const MAX_PERIODS: i64 = 1440;
/// Maximum number of its statistics of each kind.
const MAX_STATISTICS: usize = 10;
/// Maximum number of points on a page of `GetMetricData`.
const MAX_POINTS: usize = 100_800;
/// Maximum number of data of `PutMetricData`.
const MAX_DATA: usize = 1000;
/// Maximum number of values of one datum.
const MAX_VALUES: usize = 150;
/// Maximum magnitude of a value: about 2^360.
const MAX_VALUE: f64 = 2.3e108;

fn invalid(message: impl Into<String>) -> Error {
    told("InvalidParameterValueException", message)
}

fn combination(message: impl Into<String>) -> Error {
    told("InvalidParameterCombinationException", message)
}

/// The older operations have another name for an invalid value.
fn refused(error: turnpike_cloudwatch::Error) -> Error {
    match error {
        turnpike_cloudwatch::Error::Invalid(why) => invalid(why),
        other => other.into(),
    }
}

impl Target<'_> {
    fn range(&self) -> Result<(i64, i64), Error> {
        Ok((
            self.input.required::<f64>("StartTime")? as i64,
            self.input.required::<f64>("EndTime")?.ceil() as i64,
        ))
    }

    pub(super) async fn list_metrics(&self) -> Result<Value, Error> {
        let hours = if self.input.0["RecentlyActive"] == "PT3H" { 3 } else { 14 * 24 };
        let after = self.page(PAGE)?.after().unwrap_or_default().to_owned();
        let mut found = self.metrics.list(self.input.whole()?, hours * 3600, after, PAGE + 1).await;
        let next = (found.len() > PAGE).then(|| Page::position(&found[PAGE - 1].key()));
        found.truncate(PAGE);
        Ok(json!({"Metrics": found, "NextToken": next}))
    }

    pub(super) async fn get_statistics(&self) -> Result<Value, Error> {
        let metric: Metric = self.input.whole()?;
        metric.check().map_err(refused)?;
        let (range, period) = (self.range()?, self.input.required("Period")?);
        let window = Window::new(range, period, self.control.clock.seconds()).map_err(refused)?;
        let periods = (range.1 - range.0) / period;
        if periods > MAX_PERIODS {
            return Err(combination(format!(
                "You have requested up to {periods} datapoints, which exceeds the limit of {MAX_PERIODS}. You may reduce the datapoints requested by increasing Period, or decreasing the time range."
            )));
        }
        let names: Vec<String> =
            [self.input.list("Statistics")?, self.input.list("ExtendedStatistics")?].concat();
        if !(1..=2 * MAX_STATISTICS).contains(&names.len()) {
            return Err(combination(format!(
                "Specify 1 to {MAX_STATISTICS} Statistics or ExtendedStatistics."
            )));
        }
        let statistics = names
            .iter()
            .map(|name| Statistic::parse(name))
            .collect::<Result<Vec<_>, _>>()
            .map_err(refused)?;
        let unit = unit(self.input)?;
        let found = self.metrics.points(vec![(metric.key(), window)]).await?.found;
        let point = |(time, values): (&i64, &Summary)| {
            let mut point = json!({"Timestamp": time, "Unit": values.unit.as_str()});
            for (name, statistic) in names.iter().zip(&statistics) {
                let place = if let Statistic::Percentile(_) = statistic {
                    &mut point["ExtendedStatistics"]
                } else {
                    &mut point
                };
                place[name] = values.get(*statistic).into();
            }
            point
        };
        let points = found
            .iter()
            .flatten()
            .filter(|(_, values)| unit.is_none_or(|unit| unit == values.unit));
        Ok(json!({"Label": metric.metric_name, "Datapoints": points.map(point).collect::<Value>()}))
    }

    /// A page has whole times, and its token is the first time of the next.
    pub(super) async fn get_data(&self) -> Result<Value, Error> {
        let page =
            self.page(self.input.get("MaxDatapoints")?.unwrap_or(MAX_POINTS).clamp(1, MAX_POINTS))?;
        let from = page.after().map_or(Ok(i64::MIN), str::parse).map_err(|_| invalid_token())?;
        let queries = Queries::new(
            self.input.list("MetricDataQueries")?,
            self.range()?,
            self.control.clock.seconds(),
        )?;
        let Gathered { found, silent } = queries.run(self.metrics).await?;
        let direction = if self.is_ascending() { 1 } else { -1 };
        let ranks =
            found.iter().flat_map(|(_, series)| series.points.keys()).map(|time| time * direction);
        let mut ranks: Vec<i64> = ranks.filter(|rank| *rank >= from).collect();
        ranks.sort_unstable();
        let next = ranks.iter().skip(page.limit()).find(|rank| **rank > ranks[0]).copied();
        let status = if next.is_none() && silent.is_empty() { "Complete" } else { "PartialData" };
        let results = found.into_iter().map(|(id, series)| {
            let is_on_page = |(time, _): &(i64, f64)| (from..next.unwrap_or(i64::MAX)).contains(&(time * direction));
            let mut points: Vec<_> = series.points.into_iter().filter(is_on_page).collect();
            points.sort_by_key(|(time, _)| time * direction);
            let (times, values): (Vec<_>, Vec<_>) = points.into_iter().unzip();
            json!({"Id": id, "Label": series.label, "Timestamps": times, "Values": values, "StatusCode": status})
        });
        let message = |node| {
            let value = format!("The values from node {node} are missing.");
            json!({"Code": "PartialData", "Value": value})
        };
        Ok(json!({
            "MetricDataResults": results.collect::<Value>(),
            "NextToken": next.map(|rank| Page::position(&rank.to_string())),
            "Messages": silent.iter().map(message).collect::<Value>(),
        }))
    }

    pub(super) async fn put_data(&self) -> Result<Value, Error> {
        let namespace: String = self.input.required("Namespace")?;
        if namespace.starts_with("AWS/") {
            return Err(invalid("The value AWS/ for parameter Namespace is invalid."));
        }
        let data: Vec<Value> = self.input.required("MetricData")?;
        if data.len() > MAX_DATA {
            return Err(invalid(format!(
                "The collection MetricData must not have a size greater than {MAX_DATA}."
            )));
        }
        let read = |datum: Typed| {
            let time = datum
                .get::<f64>("Timestamp")?
                .map_or_else(|| self.control.clock.seconds(), |time| time as i64);
            Ok((Metric { namespace: namespace.clone(), ..datum.whole()? }, time, summary(&datum)?))
        };
        let values = data.into_iter().map(Typed).map(read).collect::<Result<_, Error>>()?;
        self.metrics.put(values).await.map_err(refused)?;
        Ok(json!({}))
    }
}

fn unit(members: &Typed) -> Result<Option<Unit>, Error> {
    Unit::parse(members.get::<String>("Unit")?.as_deref()).map_err(refused)
}

/// The values of a datum, in any of its three forms.
fn summary(datum: &Typed) -> Result<Summary, Error> {
    let unit = unit(datum)?.unwrap_or_default();
    let is_in_range = |values: &[f64]| values.iter().all(|value| value.abs() <= MAX_VALUE);
    let values: Vec<f64> =
        match (datum.get("Value")?, datum.get("Values")?, datum.get("StatisticValues")?.map(Typed))
        {
            (Some(value), None, None) => vec![value],
            (None, Some(values), None) => values,
            (None, None, Some(set)) => {
                let all @ [count, _, minimum, maximum] = [
                    set.required("SampleCount")?,
                    set.required("Sum")?,
                    set.required("Minimum")?,
                    set.required("Maximum")?,
                ];
                let summary = (is_in_range(&all) && count > 0.0 && minimum <= maximum)
                    .then(|| Summary::of_statistics(unit, all));
                return summary.ok_or_else(|| {
                    invalid(
                        "StatisticValues must have a SampleCount greater than 0 and a Minimum that \
                         does not exceed the Maximum.",
                    )
                });
            }
            _ => {
                return Err(combination(
                    "A datum must have exactly one of Value, Values and StatisticValues.",
                ));
            }
        };
    let counts = datum.get("Counts")?.unwrap_or_else(|| vec![1.0; values.len()]);
    let are_counts = counts.len() == values.len()
        && counts.iter().all(|count| (0.0..=MAX_VALUE).contains(count));
    if values.len() > MAX_VALUES || !is_in_range(&values) || !are_counts {
        return Err(invalid(format!(
            "A datum must have at most {MAX_VALUES} Values, each between -2^360 and 2^360. Counts, \
             if specified, must have one non-negative number for each value."
        )));
    }
    Ok(Summary::of(unit, values.into_iter().zip(counts)))
}
