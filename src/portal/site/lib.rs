//! The websites of developer portals. Pages are rendered on the server and need no JavaScript.
//!
//! The node finds a request's site in the [`Directory`] and passes the request to
//! [`Portals::serve`]. `router` has the table of paths.

mod account;
mod assets;
mod call;
mod content;
mod decoded;
mod directory;
mod failure;
mod host;
mod index;
mod layout;
mod limits;
mod paths;
mod preview;
mod request;
mod response;
mod router;
mod session;
mod site;
mod theme;
mod try_it;
mod visit;

pub use call::{Call, CallResponse, Requirements, Unavailable};
pub use directory::{Address, Directory};
pub use host::{Download, Host};
pub use request::Request;
pub use response::Response;
pub use router::Portals;
pub use site::{Endpoint, Site};
pub use visit::Visit;
