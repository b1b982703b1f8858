//! The web console: a client of the control planes that renders what they answer as pages.
//!
//! [`Console::answer`] finds the session of a request, and its page in the table of `pages`. A page
//! is a function that makes calls as the person who has signed in (`visit`), and describes tables
//! (`view`) and forms (`form`). The same function serves a page's other uses: a form that is sent
//! is looked up in it, and a live page is made again and again (`live`). So nodes keep no state for
//! a browser, and any node can answer its next request.
//!
//! All that the console needs of its node is the trait [`Host`].

mod server;

mod live;
mod open_id;
mod sign_in;

mod layout;
mod pages;

mod collection;
mod page;

mod form;
mod view;

mod session;
mod visit;

pub mod selling;
pub mod spreadsheet;

mod assets;
mod call;
mod failure;
mod host;
mod text;

pub use call::read_json;
pub use failure::Failure;
pub use host::{Host, IMPORT_PATH, Login, Person, Proof, Request, Site};
pub use open_id::OpenId;
pub use server::Console;

/// What the paths of all pages begin with. No bucket can have this name.
pub const ROOT: &str = "/_console";
/// What the names of the console's cookies begin with. Browsers send them to every port of a host.
pub const COOKIES: &str = "turnpike-console";
/// The name of the managed policy for people who may look at the console and change nothing.
pub const READ_ONLY_POLICY: &str = "TurnpikeReadOnlyAccess";
