//! The tags of resources. Tagging does not change a resource's lock token.

use serde_json::json;

use super::documents::key;
use super::errors::invalid;
use super::{Output, Target};
use turnpike_catalog::{Edit, Stored};
use turnpike_control::tags::{TagChange, TagRules};
use turnpike_control::wire::{Error, tag_list};
use turnpike_model::json::without_nulls;
use turnpike_model::rest::Strings;
use turnpike_model::waf::{Kind, Resource, parse_arn};

impl Target<'_> {
    pub(super) fn list_tags(&self) -> Output {
        let Resource { arn, tags, .. } = self.tagged()?.value;
        let (page, marker) = self.page(tags.into_iter().collect(), |(key, _)| key)?;
        let info = json!({"ResourceARN": arn, "TagList": tag_list(&page.into_iter().collect())});
        Ok(without_nulls(json!({"TagInfoForResource": info, "NextMarker": marker})))
    }

    pub(super) async fn change_tags(&self) -> Output {
        self.change(|| {
            let found = self.tagged()?;
            let mut changed = found.value.clone();
            self.retag(&mut changed.tags)?;
            Ok((Edit::new().update(&key(&changed), &found, &changed), json!({})))
        })
        .await
    }

    /// The tags that the call adds, and the keys of the tags that it removes.
    pub(super) fn tag_changes(&self) -> Result<TagChange, Error> {
        Ok(match self.context.operation() {
            "UntagResource" => TagChange::removing(self.input.list("TagKeys")?),
            "TagResource"
            | "CreateWebACL"
            | "CreateRuleGroup"
            | "CreateIPSet"
            | "CreateRegexPatternSet" => TagChange::adding(self.input.tags("Tags")?),
            _ => TagChange::default(),
        })
    }

    /// Applies the call's changes to tags.
    pub(super) fn retag(&self, tags: &mut Strings) -> Result<(), Error> {
        self.tag_changes()?.apply(tags, &TagRules { invalid, too_many: None })
    }

    fn tagged(&self) -> Result<Stored<Resource>, Error> {
        let arn: String = self.input.required("ResourceARN")?;
        self.find(parse_arn(&arn).map_or(Kind::WebAcl, |(kind, _)| kind), &arn)
    }
}
