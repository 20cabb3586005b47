//! Queries of the daemon and its maps, for tokio.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::unblock;
use crate::{AsyncWatch, Change, Daemon, Map, Member, Quorum, Result, Ring, Value};

/// A [`Daemon`] for a tokio runtime with I/O enabled. All its futures are cancel-safe.
///
/// ```
/// # let _daemon = evensong_lab::Daemon::for_example();
/// use evensong_client::{AsyncDaemon, AsyncMap, Daemon};
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
/// let daemon = Daemon::from_env();
/// let name = AsyncMap::configuration(&daemon).await?.get("totem.cluster_name").await?;
/// println!("{name:?} has the nodes {:?}", AsyncDaemon::from(daemon).ring().await?.nodes);
/// # Ok::<(), evensong_client::Error>(())
/// # }).unwrap();
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AsyncDaemon(Daemon);

/// A [`Map`] for a tokio runtime with I/O enabled. A change whose future is dropped may still take effect.
#[derive(Clone, Debug)]
pub struct AsyncMap(Arc<Map>);

impl From<Daemon> for AsyncDaemon {
    fn from(daemon: Daemon) -> AsyncDaemon {
        AsyncDaemon(daemon)
    }
}

impl AsyncDaemon {
    /// As [`Daemon::node_id`].
    pub async fn node_id(&self) -> Result<u32> {
        ask(&self.0, Daemon::node_id).await
    }

    /// As [`Daemon::ring`].
    pub async fn ring(&self) -> Result<Ring> {
        ask(&self.0, Daemon::ring).await
    }

    /// As [`Daemon::watch_ring`].
    pub async fn watch_ring(&self) -> Result<AsyncWatch<Ring>> {
        AsyncWatch::new(ask(&self.0, Daemon::watch_ring).await?)
    }

    /// As [`Daemon::quorum`].
    pub async fn quorum(&self) -> Result<Quorum> {
        ask(&self.0, Daemon::quorum).await
    }

    /// As [`Daemon::watch_quorum`].
    pub async fn watch_quorum(&self) -> Result<AsyncWatch<Quorum>> {
        AsyncWatch::new(ask(&self.0, Daemon::watch_quorum).await?)
    }

    /// As [`Daemon::groups`].
    pub async fn groups(&self) -> Result<BTreeMap<Vec<u8>, Vec<Member>>> {
        ask(&self.0, Daemon::groups).await
    }
}

impl AsyncMap {
    /// As [`Map::configuration`].
    pub async fn configuration(daemon: &Daemon) -> Result<AsyncMap> {
        ask(daemon, Map::configuration).await.map(Arc::new).map(AsyncMap)
    }

    /// As [`Map::statistics`].
    pub async fn statistics(daemon: &Daemon) -> Result<AsyncMap> {
        ask(daemon, Map::statistics).await.map(Arc::new).map(AsyncMap)
    }

    /// As [`Map::get`].
    pub async fn get(&self, key: &str) -> Result<Option<Value>> {
        self.ask(key, Map::get).await
    }

    /// As [`Map::set`].
    pub async fn set(&self, key: &str, value: Value) -> Result<()> {
        self.ask(key, |map, key| map.set(key, value)).await
    }

    /// As [`Map::remove`].
    pub async fn remove(&self, key: &str) -> Result<bool> {
        self.ask(key, Map::remove).await
    }

    /// As [`Map::entries`].
    pub async fn entries(&self, prefix: &str) -> Result<BTreeMap<String, Value>> {
        self.ask(prefix, Map::entries).await
    }

    /// As [`Map::watch`].
    pub async fn watch(&self, prefix: &str) -> Result<AsyncWatch<Change>> {
        AsyncWatch::new(self.ask(prefix, Map::watch).await?)
    }

    async fn ask<T: Send + 'static>(
        &self,
        key: &str,
        call: impl FnOnce(&Map, &str) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (map, key) = (Arc::clone(&self.0), key.to_owned());
        unblock(move || call(&map, &key)).await
    }
}

async fn ask<T: Send + 'static>(daemon: &Daemon, call: fn(&Daemon) -> Result<T>) -> Result<T> {
    let daemon = daemon.clone();
    unblock(move || call(&daemon)).await
}
