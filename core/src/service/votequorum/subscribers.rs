//! The connected votequorum clients, and the notifications that each has asked for.

use evensong_proto::ids::ClientId;
use evensong_proto::votequorum::Event;
use evensong_proto::Status;

use crate::service::clients::Clients;
use crate::service::context::Context;

#[derive(Clone, Copy, Debug)]
pub struct Subscription {
    /// The `context` argument of `votequorum_trackstart`, which is returned in every event.
    pub cookie: u64,
    /// Whether the client also receives the members of each new ring.
    pub nodelist: bool,
}

#[derive(Clone, Debug, Default)]
pub struct Subscribers(Clients<Option<Subscription>>);

impl Subscribers {
    pub fn connect(&mut self, client: ClientId) {
        self.0.insert(client, None);
    }

    pub fn disconnect(&mut self, client: ClientId) {
        self.0.remove(client);
    }

    pub fn contains(&self, client: ClientId) -> bool {
        self.0.get(client).is_some()
    }

    /// Starts tracking. `subscription` is `None` if the client has not asked for changes. Fails with `CS_ERR_EXIST` if
    /// the client already tracks, even if `subscription` is `None`.
    pub fn start(&mut self, client: ClientId, subscription: Option<Subscription>) -> Result<(), Status> {
        *self.0.get_mut(client).filter(|slot| slot.is_none()).ok_or(Status::Exist)? = subscription;
        Ok(())
    }

    pub fn stop(&mut self, client: ClientId) -> Result<(), Status> {
        self.0.get_mut(client).and_then(Option::take).map(drop).ok_or(Status::NotExist)
    }

    pub fn notify(&self, context: &mut Context<'_>, event: impl Fn(u64) -> Event) {
        self.active().for_each(|(client, wants)| context.send_event(client, event(wants.cookie)));
    }

    pub fn notify_nodelist(&self, context: &mut Context<'_>, event: impl Fn(u64) -> Event) {
        let subscribers = self.active().filter(|(_, wants)| wants.nodelist);
        subscribers.for_each(|(client, wants)| context.send_event(client, event(wants.cookie)));
    }

    pub fn active(&self) -> impl Iterator<Item = (ClientId, Subscription)> + '_ {
        self.0.iter().filter_map(|(client, slot)| Some((client, (*slot)?)))
    }
}
