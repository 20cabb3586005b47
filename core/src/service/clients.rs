//! A map from the local clients of a service to their state. There are few clients and many lookups, so ids and states
//! are kept in two parallel vectors, sorted by id.

use std::cell::Cell;

use evensong_proto::ids::ClientId;

/// Clients with a state of type `T` each.
#[derive(Clone, Debug)]
pub struct Clients<T> {
    ids: Vec<ClientId>,
    states: Vec<T>,
    /// The position that the last lookup found. The next lookup is usually for the same client, because a client's
    /// requests are handled in batches.
    recent: Cell<usize>,
}

impl<T> Default for Clients<T> {
    fn default() -> Clients<T> {
        Clients { ids: Vec::new(), states: Vec::new(), recent: Cell::new(0) }
    }
}

impl<T> Clients<T> {
    /// Adds a client. Returns false, and changes nothing, if it is already present.
    pub fn insert(&mut self, client: ClientId, state: T) -> bool {
        let Err(at) = self.ids.binary_search(&client) else { return false };
        self.ids.insert(at, client);
        self.states.insert(at, state);
        true
    }

    /// Removes a client and returns its state.
    pub fn remove(&mut self, client: ClientId) -> Option<T> {
        let at = self.ids.binary_search(&client).ok()?;
        self.ids.remove(at);
        Some(self.states.remove(at))
    }

    /// State of a client.
    #[inline]
    pub fn get(&self, client: ClientId) -> Option<&T> {
        self.states.get(self.position(client)?)
    }

    /// State of a client.
    #[inline]
    pub fn get_mut(&mut self, client: ClientId) -> Option<&mut T> {
        let at = self.position(client)?;
        self.states.get_mut(at)
    }

    #[inline]
    fn position(&self, client: ClientId) -> Option<usize> {
        if self.ids.get(self.recent.get()) != Some(&client) {
            self.recent.set(self.ids.binary_search(&client).ok()?);
        }
        Some(self.recent.get())
    }

    /// All clients.
    pub fn iter(&self) -> impl Iterator<Item = (ClientId, &T)> {
        self.ids.iter().copied().zip(&self.states)
    }

    /// All clients.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = (ClientId, &mut T)> {
        self.ids.iter().copied().zip(&mut self.states)
    }
}
