//! A cluster of one node, for tests of what stands on a cluster.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::{LOG_POLICY, Platform, STORE_GROWTH, begin, on_own_runtime};
use crate::clock::Clock;
use crate::disk::memory::Platter;
use crate::level::LEVEL;
use crate::network::{Certificates, TlsPort};
use crate::{Cluster, Config, Secret, Start, Timing, Tuning};

impl Cluster {
    /// Starts a cluster of one node, which leads it when this returns. Panics if it can't.
    ///
    /// The node's disk is in memory. Its tasks can outlive a test, and would end the whole process if
    /// the test had removed their data directory.
    pub async fn start_alone() -> Self {
        let config = Config {
            data: PathBuf::new(),
            node_id: None,
            listen: "127.0.0.1:0".to_owned(),
            advertise: None,
            start: Start::Bootstrap,
            learner: false,
            secret: None,
            token: None,
            tracks_processing: false,
            reserve: 0,
            timing: Timing::default(),
        };
        let starting = on_own_runtime(|handle| async move {
            let secret = Secret::new("the cluster's secret").expect("long enough");
            let certificates = Certificates::new(&secret, Clock::system()).expect("certificates");
            let platform = Platform {
                disk: Arc::new(Platter::new(0, Duration::ZERO..Duration::ZERO).using()),
                port: Arc::new(TlsPort::bind(&config.listen, certificates).await.expect("a port")),
                secret,
                log: LOG_POLICY,
                growth: STORE_GROWTH,
                level: LEVEL,
                tuning: Tuning::default(),
            };
            begin(config, platform, handle).await
        });
        let cluster = starting.await.expect("a node");
        cluster.fresh().await.expect("a leader");
        cluster
    }
}
