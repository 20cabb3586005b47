//! One iteration of a daemon's event loop over the programs of its host.

use evensong_proto::{Guarantee, Request};

use crate::clients::State;
use crate::queue::Event;
use crate::world::World;

/// Least time between two iterations that only programs cause, in nanoseconds.
const BATCH: u64 = 20_000;

/// Serves the programs of one host.
pub(crate) struct Server<'a> {
    world: &'a mut World,
    host: usize,
}

impl Server<'_> {
    /// Accepts what is due, and plans the next iteration.
    pub fn run(world: &mut World, host: usize) {
        if !world.workload.programs.is_empty() && !world.quiet {
            Server { world, host }.serve();
        }
    }

    fn serve(&mut self) {
        while (0..self.world.workload.programs.len()).filter(|program| self.offer(*program)).count() > 0 {}
    }

    fn wake_at(&mut self, at: u64) {
        let World { workload, queue, now, .. } = self.world;
        let (at, planned) = (at.max(*now + BATCH), &mut workload.wake_at[self.host]);
        if *planned <= *now || at < *planned {
            *planned = at;
            queue.push(at, Event::Serve { host: self.host });
        }
    }

    fn offer(&mut self, index: usize) -> bool {
        let world = &mut *self.world;
        let (program, host, now) = (&mut world.workload.programs[index], &world.hosts[self.host], world.now);
        let (Some(client), Some(due), Some(daemon)) = (program.client, program.due(), &host.daemon) else {
            return false;
        };
        if program.spec.host != self.host || world.clients[client].state != State::Member || world.wrong.is_some() {
            return false;
        }
        if due > now {
            self.wake_at(due);
            return false;
        }
        program.offered.get_or_insert(now);
        if !daemon.node.has_room() && program.spec.rate.saturating_mul(program.spec.size.into()) > 20_000 {
            return false;
        }
        let (offered, spec, guarantee) = (program.accepted(now), program.spec, Guarantee::Agreed);
        world.workload.origins.resize(world.checker.messages.len(), None);
        world.workload.origins.push(Some((index, offered)));
        world.put(client, spec.size, world.clients[client].groups, false, |payload| match spec.evs {
            true => Request::EvsMcastJoined { guarantee, payload },
            false => Request::CpgMcast { guarantee, payload },
        });
        true
    }
}
