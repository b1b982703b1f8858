//! The vocabulary in which pages are written.

pub(super) use maud::{Markup, html};
pub(super) use serde_json::{Value, json};

pub(super) use crate::call::Call;
pub(super) use crate::collection::Collection;
pub(super) use crate::failure::{Failure, Result};
pub(super) use crate::form::Form;
pub(super) use crate::form::field::Field;
pub(super) use crate::form::field::Kind::*;
pub(super) use crate::page::Page;
pub(super) use crate::text::{self, Json, take};
pub(super) use crate::view::Column::*;
pub(super) use crate::view::{self, short};
pub(super) use crate::visit::{Options, Visit};
