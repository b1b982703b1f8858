//! The pages that show a publication: home, products, Markdown pages, endpoints and search.

pub(crate) mod downloads;
pub(crate) mod endpoint;
pub(crate) mod home;
mod navigation;
pub(crate) mod product;
pub(crate) mod search;
