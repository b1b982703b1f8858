//! Metric math: `100 * errors / FILL(requests, 0)`.
//!
//! Source: "Using math expressions with CloudWatch metrics" in CloudWatch's user guide.

mod functions;
pub(crate) mod parser;
pub(crate) mod search;
mod value;

use std::collections::HashMap;

use parser::Expression;

use turnpike_model::work;

pub use value::Series;
pub(crate) use value::Value;

/// Maximum number of periods of all series that the expressions of one request read or make.
const MAX_WORK: i64 = 3_000_000;
/// Steps of the call's work budget for each period, and for each ID that `METRICS` looks at.
const STEPS: usize = 16;

/// What expressions can refer to.
#[derive(Default)]
pub(crate) struct Scope {
    /// Results by the ID of their query, or by [`search_key`].
    pub(crate) known: HashMap<String, Value>,
    /// The IDs of the queries that are metrics, in their order.
    pub(crate) metrics: Vec<String>,
    work: i64,
}

/// The name of the result of a `SEARCH` with these arguments.
pub(crate) fn search_key(arguments: &[Expression]) -> String {
    format!("{arguments:?}")
}

impl Scope {
    /// Computes an expression; `blank` has its query's window. The error is a message for the caller.
    pub(crate) fn evaluate(
        &mut self,
        expression: &Expression,
        blank: &Series,
    ) -> Result<Value, String> {
        let known = |id: &String| {
            self.known.get(id).cloned().ok_or_else(|| format!("ID \"{id}\" not found"))
        };
        let value = match expression {
            Expression::Number(number) => Value::Scalar(*number),
            Expression::Text(text) => Value::Text(text.clone()),
            Expression::Id(id) => known(id)?,
            Expression::Call(name, arguments) if name == "SEARCH" => known(&search_key(arguments))?,
            Expression::Call(name, arguments) => {
                match (name.as_str(), &self.all(arguments, blank)?[..]) {
                    ("METRICS", []) => self.metrics_with(""),
                    ("METRICS", [Value::Text(part)]) => self.metrics_with(part),
                    (name, arguments) => {
                        functions::call(name, arguments, blank).ok_or_else(|| {
                            format!(
                                "The function {name} is unknown or does not accept these \
                                arguments"
                            )
                        })?
                    }
                }
            }
            Expression::Array(members) => {
                let members = self.all(members, blank)?;
                if members.iter().any(|member| matches!(member, Value::Scalar(_) | Value::Text(_)))
                {
                    return Err("An array must contain only time series".to_owned());
                }
                Value::Array(members.iter().flat_map(Value::series).cloned().collect())
            }
            Expression::Chain(operands, operators) => {
                let mut left = self.evaluate(&operands[0], blank)?;
                for (right, operator) in operands[1..].iter().zip(operators) {
                    let right = self.evaluate(right, blank)?;
                    // A series may give its periods to each one of an array.
                    self.charge(
                        periods(&right) * left.series().len() as i64
                            + periods(&left) * right.series().len().max(1) as i64,
                    )?;
                    left = functions::combine(&left, &right, *operator)
                        .ok_or("Unsupported operand type(s) for an operator")?;
                }
                left
            }
        };
        self.charge(periods(&value))?;
        Ok(value)
    }

    fn charge(&mut self, periods: i64) -> Result<(), String> {
        self.work += periods;
        if self.work > MAX_WORK {
            return Err("The expression computes too many data points".to_owned());
        }
        work::spend(STEPS * periods as usize).map_err(|exhausted| exhausted.to_string())
    }

    fn all(&mut self, expressions: &[Expression], blank: &Series) -> Result<Vec<Value>, String> {
        expressions.iter().map(|expression| self.evaluate(expression, blank)).collect()
    }

    fn metrics_with(&self, part: &str) -> Value {
        work::charge(STEPS * self.metrics.len());
        let ids = self.metrics.iter().filter(|id| id.contains(part));
        Value::Array(
            ids.filter_map(|id| self.known.get(id)).flat_map(Value::series).cloned().collect(),
        )
    }
}

/// The most points that a value can have, and some for the memory of each series.
fn periods(value: &Value) -> i64 {
    value
        .series()
        .iter()
        .map(|series| 16 + series.window.size().max(series.points.len() as i64))
        .sum()
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::metric::Window;

    /// The values of an expression in four minutes, where `m1` is `1 2 - 8` and `m2` is `0 4 5 -`.
    pub(crate) fn computed(text: &str) -> Result<String, String> {
        let blank = Series::blank(String::new(), Window { start: 0, end: 240, period: 60 });
        let mut scope = Scope::default();
        for (id, values) in [("m1", [1.0, 2.0, f64::NAN, 8.0]), ("m2", [0.0, 4.0, 5.0, f64::NAN])] {
            scope
                .known
                .insert(id.to_owned(), Value::Single(blank.with(blank.window.times().zip(values))));
            scope.metrics.push(id.to_owned());
        }
        let value = scope.evaluate(&Expression::parse(text)?, &blank)?;
        let shown = |time| value.at(time).map_or("-".to_owned(), |number| number.to_string());
        Ok(blank.window.times().map(shown).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn expressions() {
        for (text, expected) in [
            ("m1 + m2", "1 6 5 8"),
            ("100 * m1 / m2", "- 50 0 -"),
            ("-m1^2 + 2^3^2 - 500 - 2*3", "5 2 - -58"),
            ("m1 >= 2 AND m2 != 0 || m2 == 5", "0 1 1 0"),
            ("SUM(METRICS())", "1 6 5 8"),
            ("MIN(m1 - [m2, METRICS('2') * 2])", "1 -6 -10 8"),
            ("m2 - AVG(m2)", "-3 1 2 -"),
            ("STDDEV([m1, m2])", "0.5 1 0 0"),
            ("FILL(m1, 0)", "1 2 0 8"),
            ("FILL(m1, REPEAT)", "1 2 2 8"),
            ("FILL(m1, LINEAR)", "1 2 5 8"),
            ("RATE(m1) * PERIOD(m1)", "- 1 - 3"),
            ("RUNNING_SUM(m1)", "1 3 - 11"),
            ("IF(m1 > 1, m2)", "- 4 - 0"),
            ("IF(m2, 1, TIME_SERIES(7))", "7 1 1 -"),
        ] {
            assert_eq!(computed(text).as_deref(), Ok(expected), "{text}");
        }
        for text in [
            "",
            "m1 +",
            "m3",
            "m1 m2",
            "NOPE(m1)",
            "FILL(m1)",
            "[1]",
            "[m1] + [m2]",
            &"(".repeat(2000),
        ] {
            assert!(computed(text).is_err(), "{text}");
        }
    }
}
