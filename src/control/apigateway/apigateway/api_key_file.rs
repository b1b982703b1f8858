//! Files of API keys: CSV in AWS's format, and as spreadsheets write it
//! (docs/internals/aws/control-plane.md#api-key-files).

use std::collections::HashMap;

use csv::{Reader, ReaderBuilder, StringRecord};

use super::api_key_values::checked_value;
use super::api_keys;
use turnpike_control::text_file;
use turnpike_control::wire::Error;
use turnpike_model::id::UsagePlanId;

/// Maximum number of keys in a file: twice AWS's quota for an account. One commit holds them with
/// a usage plan each.
const MAX_ROWS: usize = 20_000;
/// Minimum length of a value in a file, in characters.
const MIN_VALUE: usize = 20;
/// Maximum number of lines before the header, such as a title or Excel's `sep=;`.
const MAX_TITLES: usize = 10;
/// What may be between the fields of a record.
const DELIMITERS: [u8; 3] = *b",;\t";

/// What a file says.
#[derive(Debug, Default)]
pub(super) struct KeyFile {
    /// The keys.
    pub(super) rows: Vec<Row>,
    /// What was left out, or understood in one of two ways.
    pub(super) warnings: Vec<String>,
}

/// A key as the file has it.
#[derive(Debug, PartialEq)]
pub(super) struct Row {
    /// Which of the file's records it is, counted from 1.
    pub(super) number: usize,
    pub(super) name: String,
    pub(super) value: String,
    pub(super) description: Option<String>,
    pub(super) enabled: bool,
    pub(super) plans: Vec<UsagePlanId>,
}

/// Reads a file. Of two records with the same value the later one counts. What can't be used is
/// left out with a warning, in which no value ever is.
pub(super) fn read(file: &[u8]) -> Result<KeyFile, Error> {
    let text = text_file::decode(file).map_err(|why| {
        Error::bad_request(format!(
            "Invalid API Key import content specified for format: csv\n\t{why}"
        ))
    })?;
    let header = Header::find(&text)?;
    let mut found = KeyFile::default();
    let mut places = HashMap::new();
    // Spreadsheets write the rows below a table as well.
    let is_blank = |record: &StringRecord| record.iter().all(|field| field.trim().is_empty());
    let records = (1..).zip(header.records(&text).into_records());
    let records = records.filter(|(_, record)| !record.as_ref().is_ok_and(is_blank));
    for (at, (number, record)) in records.enumerate() {
        if at >= MAX_ROWS {
            return Err(Error::bad_request(format!(
                "A file may have at most {MAX_ROWS} API Keys. Split it into several files."
            )));
        }
        let row = match record {
            Ok(record) => header.row(number, &record, &mut found.warnings),
            Err(error) => Err(error.to_string()),
        };
        match row {
            Ok(row) => match places.get(&row.value) {
                Some(place) => found.rows[*place] = row,
                None => {
                    places.insert(row.value.clone(), found.rows.len());
                    found.rows.push(row);
                }
            },
            Err(problem) => {
                found.warnings.push(format!("Skipped invalid record: {number}. {problem}"));
            }
        }
    }
    if found.rows.is_empty() && found.warnings.is_empty() {
        return Err(Error::bad_request("The file has no API Keys"));
    }
    Ok(found)
}

/// The line that says which column is what.
struct Header {
    /// Where the line begins, in bytes.
    start: usize,
    delimiter: u8,
    name: usize,
    key: usize,
    description: Option<usize>,
    enabled: Option<usize>,
    plans: Option<usize>,
}

impl Header {
    /// The first line that names the columns that must be there, whatever is between them.
    fn find(text: &str) -> Result<Self, Error> {
        let mut start = 0;
        for line in text.split_inclusive('\n').take(MAX_TITLES) {
            for delimiter in DELIMITERS {
                let header = csv(delimiter, line).headers().cloned().unwrap_or_default();
                if let Ok(header) = Self::read(start, delimiter, &header) {
                    return Ok(header);
                }
            }
            start += line.len();
        }
        let first = csv(DELIMITERS[0], text).headers().cloned().unwrap_or_default();
        Self::read(0, DELIMITERS[0], &first)
    }

    /// Names are in any case and order, and other columns are nobody's.
    fn read(start: usize, delimiter: u8, line: &StringRecord) -> Result<Self, Error> {
        let find =
            |wanted: &str| line.iter().position(|name| name.trim().eq_ignore_ascii_case(wanted));
        let required = |wanted: &str| {
            let missing = || Error::bad_request(format!("Missing required column '{wanted}' "));
            find(wanted).ok_or_else(missing)
        };
        Ok(Self {
            start,
            delimiter,
            key: required("Key")?,
            name: required("Name")?,
            description: find("Description"),
            enabled: find("Enabled"),
            plans: find("UsagePlanIds"),
        })
    }

    fn records<'t>(&self, text: &'t str) -> Reader<&'t [u8]> {
        csv(self.delimiter, &text[self.start..])
    }

    fn row(
        &self,
        number: usize,
        record: &StringRecord,
        warnings: &mut Vec<String>,
    ) -> Result<Row, String> {
        let fields = unquoted(record, char::from(self.delimiter));
        let field =
            |at: Option<usize>| at.and_then(|at| fields.get(at)).map_or("", |text| text.trim());
        let wrong = |error: Error| error.to_string();
        let text = |at| Some(field(at).to_owned());
        let name = api_keys::name(text(Some(self.name)))
            .map_err(wrong)?
            .ok_or("API Key name must be specified")?;
        let value = checked_value(field(Some(self.key)).to_owned(), MIN_VALUE).map_err(wrong)?;
        let description = api_keys::description(text(self.description)).map_err(wrong)?;
        let enabled = is_enabled(field(self.enabled)).unwrap_or_else(|| {
            warnings.push(format!(
                "Disabled the API Key in record {number}: Enabled must be TRUE or FALSE"
            ));
            false
        });
        let plans = field(self.plans).trim_matches(['"', '\'']).split([',', ';']).map(str::trim);
        let mut named: Vec<UsagePlanId> = Vec::new();
        for plan in plans.filter(|plan| !plan.is_empty()).map(UsagePlanId::new) {
            if !named.contains(&plan) {
                named.push(plan);
            }
        }
        Ok(Row { number, name, value, description, enabled, plans: named })
    }
}

fn csv(delimiter: u8, text: &str) -> Reader<&[u8]> {
    ReaderBuilder::new().delimiter(delimiter).flexible(true).from_reader(text.as_bytes())
}

/// Whether a key is enabled: it is where nothing is said.
fn is_enabled(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "" | "true" | "yes" | "y" | "1" | "on" => Some(true),
        "false" | "no" | "n" | "0" | "off" => Some(false),
        _ => None,
    }
}

/// A record's fields, without the spaces around them, and with those put together again that are in
/// single quotes, or in double ones behind a space: CSV itself knows neither.
fn unquoted(record: &StringRecord, delimiter: char) -> Vec<String> {
    let fields: Vec<&str> = record.iter().collect();
    let mut whole = Vec::with_capacity(fields.len());
    let mut at = 0;
    while let Some(field) = fields.get(at) {
        let quote = field.trim_start().chars().next().filter(|first| matches!(first, '\'' | '"'));
        let bare = quote.and_then(|quote| {
            let end = (at..fields.len()).find(|end| {
                let text = fields[*end].trim();
                text.ends_with(quote) && (*end > at || text.len() > 1)
            })?;
            let text = fields[at..=end].join(&delimiter.to_string());
            let text = text.trim().strip_prefix(quote)?.strip_suffix(quote)?.replace("\"\"", "\"");
            Some((end, text))
        });
        let (end, text) = bare.unwrap_or_else(|| (at, field.trim().to_owned()));
        whole.push(text);
        at = end + 1;
    }
    whole
}

#[cfg(test)]
mod tests {
    use std::{env, fs, path::Path};

    use serde_json::{Value, json};

    use super::*;

    fn outcome(file: &[u8]) -> Value {
        let found = match read(file) {
            Ok(found) => found,
            Err(Error::Told { message, .. }) => return json!({"error": message}),
            Err(error) => panic!("{error:?}"),
        };
        let row = |row: &Row| {
            json!({
                "record": row.number, "name": row.name, "value": row.value,
                "description": row.description, "enabled": row.enabled,
                "plans": row.plans.iter().map(ToString::to_string).collect::<Vec<_>>(),
            })
        };
        let rows: Vec<Value> = found.rows.iter().map(row).collect();
        json!({"keys": rows, "warnings": found.warnings})
    }

    /// With `TURNPIKE_WRITE_EXPECTED=1` the outcomes are written instead: read the difference
    /// before it is committed.
    #[test]
    fn files_have_the_outcome_beside_them() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/api_keys");
        let mut count = 0;
        for entry in fs::read_dir(&folder).expect("the folder is there") {
            let path = entry.expect("its entries can be read").path();
            if path.extension().is_none_or(|ending| ending != "csv") {
                continue;
            }
            let found = format!("{:#}\n", outcome(&fs::read(&path).expect("the file can be read")));
            let beside = path.with_extension("csv.expected");
            if env::var_os("TURNPIKE_WRITE_EXPECTED").is_some() {
                fs::write(&beside, &found).expect("the outcome can be written");
            }
            assert_eq!(found, fs::read_to_string(&beside).unwrap_or_default(), "{path:?}");
            count += 1;
        }
        assert!(count > 10, "{count} files");
    }

    #[test]
    fn a_file_is_bounded() {
        let rows = |count: usize| {
            let rows = (0..count).map(|number| format!("n,{number:0>40},\"p1,p2\"\n"));
            format!("Name,Key,UsagePlanIds\n{}", rows.collect::<String>())
        };
        let count = |count| read(rows(count).as_bytes()).map(|file| file.rows.len());
        assert_eq!(count(MAX_ROWS), Ok(MAX_ROWS));
        let told =
            format!("A file may have at most {MAX_ROWS} API Keys. Split it into several files.");
        assert_eq!(count(MAX_ROWS + 1), Err(Error::bad_request(told)));
    }
}
