//! Access to the daemon's two cmap maps: the configuration and the statistics.

use std::time::Duration;

use evensong_connection::{Service, Session};
use evensong_proto::cmap::{Answer, Request};
use evensong_proto::control::ControlAnswer;
use evensong_proto::{Status, Value};

use crate::progress;

/// A connection to one of the maps. Errors are `cs_error_t` values.
pub struct Maps {
    session: Session,
}

const STATISTICS: u32 = 1;

impl Maps {
    /// Connects to the configuration map, which also has the services' runtime state.
    pub fn config() -> Result<Maps, Status> {
        Session::open_command(Service::Cmap).map(|session| Maps { session })
    }

    /// Connects to the statistics map.
    pub fn statistics() -> Result<Maps, Status> {
        let maps = Maps::config()?;
        maps.session.ask(Request::UseMap { map: STATISTICS })?;
        Ok(maps)
    }

    /// The underlying connection, for requests and events that have no method here.
    pub fn session(&self) -> &Session {
        &self.session
    }

    fn ask(&self, request: Request) -> Result<Answer, Status> {
        let answer = self.session.ask(request);
        progress::note_answer();
        match answer? {
            Some(ControlAnswer::Cmap(answer)) => Ok(answer),
            _ => Err(Status::Library),
        }
    }

    /// The value of a key, if there is one.
    pub fn get(&self, key: &str) -> Result<Option<Value>, Status> {
        match self.ask(Request::Get { key: key.to_owned() }) {
            Ok(Answer::Value { value }) => Ok(Some(value)),
            Err(Status::NotExist) => Ok(None),
            Err(error) => Err(error),
            Ok(_) => Err(Status::Library),
        }
    }

    /// The value of a key, if it exists and is a string.
    pub fn text(&self, key: &str) -> Result<Option<String>, Status> {
        Ok(self.get(key)?.and_then(|value| value.as_text().map(str::to_owned)))
    }

    /// The value of a key, if it exists and can be read as a `u64`.
    pub fn number(&self, key: &str) -> Result<Option<u64>, Status> {
        Ok(self.get(key)?.and_then(|value| value.as_u64()))
    }

    /// Sets a key.
    pub fn set(&self, key: &str, value: Value) -> Result<(), Status> {
        self.session.ask(Request::Set { key: key.to_owned(), value }).map(|_| ())
    }

    /// Subscribes to the changes of the statistics with this prefix, for [`Maps::await_change`].
    pub fn track_statistics(&self, prefix: &str) -> Result<(), Status> {
        self.session.ask(Request::TrackStats { prefix: prefix.to_owned(), values: true, mark: 1 })?;
        Ok(())
    }

    /// Waits until a tracked key has changed since the last wait, or `timeout` has passed.
    pub fn await_change(&self, timeout: Duration) -> Result<(), Status> {
        let mut event = self.session.event(timeout)?;
        while event.is_some() {
            event = self.session.event(Duration::ZERO)?;
        }
        Ok(())
    }

    /// All keys with this prefix, in the map's order. Keys that are deleted during the iteration may be missing.
    pub fn all(&self, prefix: &str) -> Result<Vec<(String, Value)>, Status> {
        let Answer::Iteration { iteration } = self.ask(Request::IterationStart { prefix: prefix.to_owned() })? else {
            return Err(Status::Library);
        };
        let mut all = Vec::new();
        loop {
            match self.ask(Request::IterationBulk { iteration }) {
                Ok(Answer::Items { entries }) if entries.is_empty() => break,
                Ok(Answer::Items { entries }) => all.extend(entries.into_iter().map(|it| (it.key, it.value))),
                Ok(_) => return Err(Status::Library),
                Err(Status::NoSections) => break,
                Err(error) => return Err(error),
            }
        }
        self.session.ask(Request::IterationEnd { iteration })?;
        Ok(all)
    }
}
