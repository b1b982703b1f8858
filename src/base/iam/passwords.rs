//! Passwords: their hashes, the queue for hashing, and the limits on guessing users' passwords.

use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::num::NonZeroU32;

use aws_lc_rs::pbkdf2::{self, PBKDF2_HMAC_SHA256};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

use super::Iam;
use turnpike_catalog::{Document, Key, keys};
use turnpike_model::iam::User;

/// Iterations of PBKDF2-HMAC-SHA256 for new passwords.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(600_000).expect("it is not zero");
/// Time after which a node forgets wrong passwords, in seconds.
const WINDOW: i64 = 300;
/// Maximum number of wrong passwords in that time for one user from one address.
const MAX_FROM_ADDRESS: u32 = 5;
/// The same from all addresses. It is higher, so that one stranger can't lock a user out.
const MAX_OF_USER: u32 = 50;
/// Maximum length of a user's name, in characters.
const MAX_NAME: usize = 128;
/// Maximum number of passwords that wait for their hash.
const MAX_WAITING: usize = 32;
/// Maximum number of those from one address, so that one client can't block all sign-ins.
const MAX_WAITING_FROM_ADDRESS: usize = 4;

/// The queue for the passwords of users.
static USERS: HashQueue = HashQueue::new();

/// What lets a user sign in to the console.
#[derive(Clone, Serialize, Deserialize)]
pub struct LoginProfile {
    /// Time of its creation, in seconds since 1970.
    pub created: i64,
    /// Whether the user has to choose another password at the next sign-in.
    pub must_change: bool,
    /// The password's hash.
    pub password: PasswordHash,
}

impl Document for LoginProfile {}

impl LoginProfile {
    /// The key of a user's profile.
    pub fn key(user: &User) -> Key<Self> {
        keys::login_profile(&user.id)
    }
}

/// The PBKDF2-HMAC-SHA256 of a password, in base64.
#[derive(Clone, Serialize, Deserialize)]
pub struct PasswordHash {
    iterations: NonZeroU32,
    /// Another one for each password that is set.
    pub salt: String,
    hash: String,
}

/// Why a password was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PasswordError {
    /// It is wrong, or there is no such user or profile.
    #[error("The user name or password is incorrect.")]
    Wrong,
    /// It was not looked at.
    #[error("Too many sign-in attempts. Try again in five minutes.")]
    Throttled,
}

impl PasswordHash {
    /// Hashes a new password in another thread; fails if too many are waiting.
    pub async fn new(password: &str) -> Result<Self, PasswordError> {
        USERS.enter(None)?.hash(password).await
    }

    /// One that no password has, and that takes as long to compare as any other.
    fn of_nothing() -> Self {
        let salt = BASE64.encode(rand::random::<[u8; 16]>());
        Self { iterations: ITERATIONS, salt, hash: BASE64.encode([0; 32]) }
    }

    fn is_of(&self, password: &str) -> bool {
        let (salt, password) = (self.salt.as_bytes(), password.as_bytes());
        BASE64.decode(&self.hash).is_ok_and(|hash| {
            pbkdf2::verify(PBKDF2_HMAC_SHA256, self.iterations, salt, password, &hash).is_ok()
        })
    }
}

/// A bounded queue of passwords that wait to be hashed. Each group of accounts has its own queue,
/// so that a flood of sign-ins to one group does not block the others.
pub struct HashQueue {
    /// The source address of each waiting password, if it has one.
    waiting: Mutex<Vec<Option<IpAddr>>>,
    /// One hash runs at a time, so that strangers take at most one core.
    hashing: Semaphore,
}

impl HashQueue {
    /// Creates an empty queue.
    #[expect(clippy::new_without_default, reason = "a queue is always a static")]
    pub const fn new() -> Self {
        Self { waiting: Mutex::new(Vec::new()), hashing: Semaphore::const_new(1) }
    }

    /// Reserves a slot. Fails if the queue is full, or if the address has too many slots.
    pub fn enter(&'static self, from: Option<IpAddr>) -> Result<HashSlot, PasswordError> {
        let from = from.map(limited_address);
        let mut waiting = self.waiting.lock();
        let own = waiting.iter().filter(|other| from.is_some() && **other == from).count();
        if waiting.len() >= MAX_WAITING || own >= MAX_WAITING_FROM_ADDRESS {
            return Err(PasswordError::Throttled);
        }
        waiting.push(from);
        Ok(HashSlot { queue: self, from })
    }
}

/// A slot in a [`HashQueue`], which is released on drop.
pub struct HashSlot {
    queue: &'static HashQueue,
    from: Option<IpAddr>,
}

impl HashSlot {
    /// Hashes a new password on another thread.
    pub async fn hash(self, password: &str) -> Result<PasswordHash, PasswordError> {
        let (password, new) = (password.to_owned(), PasswordHash::of_nothing());
        self.in_turn(move || {
            let (mut hash, salt) = ([0; 32], new.salt.as_bytes());
            pbkdf2::derive(PBKDF2_HMAC_SHA256, ITERATIONS, salt, password.as_bytes(), &mut hash);
            PasswordHash { hash: BASE64.encode(hash), ..new }
        })
        .await
    }

    /// Verifies a password on another thread. Without a hash, it fails after the same work.
    pub async fn verify(
        self,
        hash: Option<PasswordHash>,
        password: &str,
    ) -> Result<(), PasswordError> {
        let (hash, password) = (hash.unwrap_or_else(PasswordHash::of_nothing), password.to_owned());
        let is_right = self.in_turn(move || hash.is_of(&password)).await?;
        is_right.then_some(()).ok_or(PasswordError::Wrong)
    }

    /// The work has its own task, so a client that disconnects does not release the slot.
    async fn in_turn<T: Send + 'static>(
        self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, PasswordError> {
        let task = tokio::spawn(async move {
            let _held = (self.queue.hashing.acquire().await, self);
            tokio::task::spawn_blocking(work).await
        });
        task.await.flatten().map_err(|_| PasswordError::Throttled)
    }
}

impl Drop for HashSlot {
    fn drop(&mut self) {
        let mut waiting = self.queue.waiting.lock();
        if let Some(at) = waiting.iter().position(|from| *from == self.from) {
            waiting.swap_remove(at);
        }
    }
}

/// The address that limits apply to. One IPv6 client can use a whole /64 network.
pub fn limited_address(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address @ IpAddr::V4(_) => address,
    }
}

/// Recent attempts by user. Each has cost a hash, which bounds their number.
#[derive(Default)]
pub(super) struct Attempts(Mutex<HashMap<String, OfUser>>);

struct OfUser {
    since: i64,
    by_address: HashMap<Option<IpAddr>, u32>,
}

impl Attempts {
    /// Counts an attempt before its result is known, so that concurrent ones count too.
    fn begin(&self, name: &str, from: Option<IpAddr>, now: i64) -> Result<(), PasswordError> {
        let mut all = self.0.lock();
        all.retain(|_, user| (now - user.since).abs() < WINDOW);
        let new = OfUser { since: now, by_address: HashMap::new() };
        let counts = &mut all.entry(name.to_owned()).or_insert(new).by_address;
        if counts.values().sum::<u32>() >= MAX_OF_USER
            || counts.get(&from).is_some_and(|count| *count >= MAX_FROM_ADDRESS)
        {
            return Err(PasswordError::Throttled);
        }
        *counts.entry(from).or_default() += 1;
        Ok(())
    }

    fn succeeded(&self, name: &str, from: Option<IpAddr>) {
        if let Some(user) = self.0.lock().get_mut(name) {
            user.by_address.remove(&from);
        }
    }
}

impl Iam {
    /// The user with this name and password, as this node knows it. Neither the error nor the time
    /// that it takes tells whether there is such a user.
    pub async fn check_password(
        &self,
        name: &str,
        password: &str,
        from: Option<IpAddr>,
    ) -> Result<(User, LoginProfile), PasswordError> {
        let from = from.map(limited_address);
        let (slot, name) = (USERS.enter(from)?, format!("{name:.MAX_NAME$}").to_ascii_lowercase());
        self.0.attempts.begin(&name, from, self.now())?;
        let found = self.0.catalog.read(|documents| {
            let user = documents.get(&keys::user(&name)).ok()??.value;
            let profile = documents.get(&LoginProfile::key(&user)).ok()??.value;
            Some((user, profile))
        });
        let hash = found.as_ref().map(|(_, profile)| profile.password.clone());
        slot.verify(hash, password).await?;
        let found = found.ok_or(PasswordError::Wrong)?;
        self.0.attempts.succeeded(&name, from);
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_address_can_not_fill_the_queue() {
        let take = |address: &str| USERS.enter(address.parse().ok());
        for (first, same, other) in [
            ("192.0.2.1", "::ffff:192.0.2.1", "192.0.2.2"),
            ("2001:db8::1", "2001:db8::2", "2001:db8:0:1::1"),
        ] {
            let places: Vec<_> = (0..MAX_WAITING).flat_map(|_| take(first)).collect();
            assert_eq!(places.len(), MAX_WAITING_FROM_ADDRESS);
            assert!(take(same).is_err() && take(other).is_ok());
            drop(places);
            assert!(take(same).is_ok());
        }
    }
}
