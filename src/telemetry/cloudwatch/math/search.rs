//! The first argument of `SEARCH`: `{AWS/ApiGateway,ApiName} MetricName="Count" pets`.

use super::parser::Input;
use crate::metric::{DimensionFilter, MetricFilter};

/// The metrics that have the schema and all terms; `None` for other operators than `AND`.
pub(crate) fn filter(text: &str) -> Option<MetricFilter> {
    let (mut input, mut filter) = (Input(text), MetricFilter::default());
    if input.take("{") {
        let mut names =
            input.until("}")?.split(',').map(|name| name.trim().trim_matches('"').to_owned());
        filter.namespace = names.next();
        filter.dimensions.extend(names.map(|name| DimensionFilter { name, value: None }));
        filter.is_exact = true;
    }
    while !input.0.trim().is_empty() {
        let name = term(&mut input)?;
        let value = if input.take("=") { Some(term(&mut input)?.to_owned()) } else { None };
        match (name, value) {
            ("AND", None) => {}
            ("OR" | "NOT", None) => return None,
            (word, None) => filter.words.push(word.to_lowercase()),
            ("Namespace", value) => filter.namespace = value,
            ("MetricName", value) => filter.metric_name = value,
            (name, value) => {
                filter.dimensions.push(DimensionFilter { name: name.to_owned(), value })
            }
        }
    }
    Some(filter)
}

fn term<'t>(input: &mut Input<'t>) -> Option<&'t str> {
    if input.take("\"") {
        input.until("\"")
    } else {
        Some(input.word()).filter(|word| !word.is_empty())
    }
}
