//! Lists of parameters, and their filters.

use serde::Deserialize;
use serde_json::{Value, json};

use super::Target;
use super::records::Parameter;
use turnpike_catalog::keys;
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::{Error, Members, Page};

/// Maximum number of values on a page: AWS's.
const MAX_VALUES: usize = 10;
/// Maximum number of descriptions on a page: AWS's.
const MAX_DESCRIPTIONS: usize = 50;
/// Maximum number of filters and their values, together.
const MAX_FILTERS: usize = 200;

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Filter {
    key: String,
    option: Option<String>,
    #[serde(default)]
    values: Vec<String>,
}

impl Filter {
    fn passes(&self, parameter: &Parameter) -> Result<bool, Error> {
        let key = self.key.as_str();
        let actual = match (key, key.strip_prefix("tag:")) {
            ("Name" | "Path", _) => Some(parameter.name.as_str()),
            ("Type", _) => Some(parameter.kind.as_str()),
            ("Tier", _) => Some(parameter.tier()),
            (_, Some(tag)) => parameter.tags.get(tag).map(String::as_str),
            _ => {
                return Err(told(
                    "InvalidFilterKey",
                    "The filter key must be Name, Path, Type, Tier or tag:KEY.",
                ));
            }
        };
        let fits: fn(&str, &str) -> bool = match (key == "Path", self.option.as_deref()) {
            (true, None | Some("OneLevel")) => {
                |name, path| below(name, path).is_some_and(|it| !it.contains('/'))
            }
            (true, Some("Recursive")) => |name, path| below(name, path).is_some(),
            (false, None | Some("Equals")) => |actual, value| actual == value,
            (false, Some("BeginsWith")) => |actual, value| actual.starts_with(value),
            (false, Some("Contains")) => |actual, value| actual.contains(value),
            _ => {
                return Err(told(
                    "InvalidFilterOption",
                    format!("The filter {key} does not support the specified option."),
                ));
            }
        };
        Ok(actual.is_some_and(|actual| {
            self.values.is_empty() || self.values.iter().any(|it| fits(actual, it))
        }))
    }
}

/// The rest of a name that lies below a path.
fn below<'n>(name: &'n str, path: &str) -> Option<&'n str> {
    match path.trim_end_matches('/') {
        "" => Some(name.trim_start_matches('/')),
        path => name.strip_prefix(path)?.strip_prefix('/'),
    }
}

impl Target<'_> {
    pub(super) fn get_parameters_by_path(&self) -> Result<Value, Error> {
        let (path, is_recursive): (String, _) =
            (self.input.required("Path")?, self.is_set("Recursive")?);
        if !path.starts_with('/') || path.contains("//") {
            return Err(Error::validation(
                "Path must start with a slash and must not have empty levels.",
            ));
        }
        let option = is_recursive.then(|| "Recursive".to_owned());
        let filter = Filter { key: "Path".to_owned(), option, values: vec![path] };
        // The permission for the path covers only the region of the call.
        let (called, own) =
            (self.control.home_of(&self.context.call), &self.control.settings.region);
        let is_listed = |it: &Parameter| {
            called.iter().all(|called| called == it.region.as_ref().unwrap_or(own))
        };
        self.page(vec![filter], MAX_VALUES, is_listed, |it| self.show_value(&it.name, it.version))
    }

    pub(super) fn describe_parameters(&self) -> Result<Value, Error> {
        let mut filters: Vec<Filter> = self.input.list("Filters")?;
        for filter in filters.iter_mut().filter(|it| it.key == "Name") {
            filter.option = Some("BeginsWith".to_owned());
        }
        self.page(
            filters,
            MAX_DESCRIPTIONS,
            |_| true,
            |parameter| {
                let shown = Members::from(json!({
                    "Name": parameter.name,
                    "ARN": self.arn_in(parameter.region.as_deref(), &parameter.name),
                    "Type": parameter.kind,
                    "Version": parameter.version,
                    "Tier": parameter.tier(),
                    "LastModifiedDate": parameter.modified,
                    "LastModifiedUser": parameter.user,
                    "Policies": [],
                    "DataType": parameter.data_type.as_deref().unwrap_or("text"),
                }));
                Ok(Some(
                    shown
                        .some("Description", parameter.description)
                        .some("AllowedPattern", parameter.allowed_pattern),
                ))
            },
        )
    }

    /// A page of the parameters that pass these filters and the call's, by name.
    fn page(
        &self,
        mut filters: Vec<Filter>,
        most: usize,
        is_listed: impl Fn(&Parameter) -> bool,
        show: impl Fn(Parameter) -> Result<Option<Members>, Error>,
    ) -> Result<Value, Error> {
        filters.extend(self.input.list::<Filter>("ParameterFilters")?);
        let limit = self.input.get("MaxResults")?.unwrap_or(most);
        if filters.iter().map(|it| 1 + it.values.len()).sum::<usize>() > MAX_FILTERS {
            return Err(Error::validation(format!(
                "A request can have at most {MAX_FILTERS} filters and filter values in total."
            )));
        }
        // A filter that is wrong is refused also where there is nothing to filter.
        filters.iter().try_for_each(|it| it.passes(&Parameter::default()).map(drop))?;
        let page = Page::behind(self.input.get::<String>("NextToken")?.as_deref(), limit)
            .ok_or_else(|| told("InvalidNextToken", "The specified token isn't valid."))?;
        let mut all = self.control.catalog.values(&keys::parameters::<Parameter>())?;
        all.retain(|parameter| filters.iter().all(|it| it.passes(parameter) == Ok(true)));
        all.retain(is_listed);
        all.sort_by(|one, other| one.name.cmp(&other.name));
        let (parameters, next) = page.take(all, |it| &it.name);
        let shown = parameters
            .into_iter()
            .filter_map(|it| show(it).transpose())
            .collect::<Result<Vec<_>, _>>()?;
        Ok(Members::new().set("Parameters", shown).some("NextToken", next).into())
    }
}
