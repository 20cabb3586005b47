//! The sockets of the udp and udpu transports. They are open while the local address exists.
//!
//! | transport | socket | bound to | use |
//! |---|---|---|---|
//! | udpu | main | own address, port | receives everything |
//! | udpu | one for each peer | own address, any port | sends everything for that peer |
//! | udp | group | the group, port | receives multicasts |
//! | udp | token | own address, port | receives tokens |
//! | udp | send | own address, port - 1 | sends everything; multicast loopback is off |
//!
//! Frames to a host that is down count against their socket's send buffer for seconds. So with udpu each peer has its
//! own socket, as in corosync, and a dead peer cannot block the others. corosync sends tokens from yet another socket.
//! Evensong sends them from the peer's socket, which is compatible because receivers do not check the source port. The
//! frames and the token that follows them are then one flow, so they keep their order in a network that spreads flows
//! over several paths. They can also leave in one system call.

use std::collections::btree_map::{BTreeMap, Entry};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd, BorrowedFd};

use evensong_core::transport::unsent;
use evensong_proto::ids::NodeId;
use socket2::Socket;

use crate::net::plan::{NetConfig, TransportKind};
use crate::net::port::{socket_address, Destination, Port};
use crate::net::sender::Sender;

/// The sockets.
#[derive(Debug)]
// Only one value exists per transport, so its size does not matter.
#[allow(clippy::large_enum_variant)]
pub enum Ports {
    /// Unicast.
    Udpu {
        /// Receives all frames.
        main: Port,
        /// The sending socket for each peer, created on first use.
        to: BTreeMap<NodeId, Sender>,
        /// The local address of the sending sockets.
        from: SocketAddr,
        /// Whether GSO may be used.
        offload: bool,
        /// See [`Ports::set_batching`].
        batching: bool,
        /// The DSCP of outgoing packets.
        dscp: u8,
    },
    /// Multicast.
    Udp {
        /// Receives multicasts.
        group: Port,
        /// Receives tokens.
        token: Port,
        /// Sends all frames.
        send: Sender,
        /// Where multicasts go.
        to: Destination,
    },
}

impl Ports {
    /// Makes and binds the sockets at the address `own` of the interface `index`.
    pub fn bind(config: &NetConfig, own: IpAddr, index: u32) -> io::Result<Ports> {
        let at = |port: u16| socket_address(own, port, index);
        if config.transport != TransportKind::Udp {
            let socket = Port::unbound(own)?;
            socket.bind(&at(config.port).into())?;
            let (main, offload) = (Port::new(socket, config.offload)?, config.offload);
            return Ok(Ports::Udpu {
                main,
                to: BTreeMap::new(),
                from: at(0),
                offload,
                batching: true,
                dscp: config.dscp,
            });
        }
        let Some(group) = config.group(own) else {
            return Err(io::Error::other("broadcast requires IPv4"));
        };
        let receiver = Port::unbound(own)?;
        receiver.set_reuse_address(true)?;
        join(&receiver, config, group, own, index)?;
        receiver.bind(&socket_address(group, config.port, index).into())?;
        let token = Port::unbound(own)?;
        token.bind(&at(config.port).into())?;
        let send = Port::unbound(own)?;
        // If the configured port is 1, this is port 0, and the kernel chooses one.
        send.bind(&at(config.port - 1).into())?;
        configure_sender(&send, config, own, index)?;
        let send = Port::new(send, config.offload)?;
        send.set_dscp(config.dscp)?;
        Ok(Ports::Udp {
            group: Port::new(receiver, config.offload)?,
            token: Port::new(token, config.offload)?,
            send: Sender::new(send),
            to: Destination::new(socket_address(group, config.port, index)),
        })
    }

    /// The socket that sends to a node.
    pub fn sender(&mut self, node: NodeId) -> io::Result<&mut Sender> {
        match self {
            Ports::Udpu { to, from, offload, batching, dscp, .. } => {
                let sender = match to.entry(node) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(place) => {
                        let socket = Port::unbound(from.ip())?;
                        socket.bind(&(*from).into())?;
                        let port = Port::new(socket, *offload)?;
                        port.shrink_receive_buffer()?;
                        port.set_dscp(*dscp)?;
                        place.insert(Sender::new(port))
                    }
                };
                sender.set_batching(*batching);
                Ok(sender)
            }
            Ports::Udp { send, .. } => Ok(send),
        }
    }

    /// Allows or forbids GSO batches for the frames that follow, also on sockets that do not exist yet.
    pub fn set_batching(&mut self, allowed: bool) {
        match self {
            Ports::Udpu { batching, .. } => *batching = allowed,
            Ports::Udp { send, .. } => send.set_batching(allowed),
        }
    }

    /// All sending sockets.
    pub fn senders(&mut self) -> impl Iterator<Item = &mut Sender> {
        let (many, one) = match self {
            Ports::Udpu { to, .. } => (Some(to.values_mut()), None),
            Ports::Udp { send, .. } => (None, Some(send)),
        };
        many.into_iter().flatten().chain(one)
    }

    /// The bytes that have not left this host yet. With udpu, only those for `members` count.
    pub fn unsent_bytes(&mut self, members: &[NodeId]) -> usize {
        match self {
            Ports::Udpu { to, .. } => {
                unsent::for_members(members, |peer| to.get_mut(&peer).map_or(0, Sender::unsent_bytes))
            }
            Ports::Udp { send, .. } => send.unsent_bytes(),
        }
    }

    /// Closes the sending sockets of the nodes for which `wanted` is false.
    pub fn retain(&mut self, wanted: impl Fn(NodeId) -> bool) {
        if let Ports::Udpu { to, .. } = self {
            to.retain(|node, _| wanted(*node));
        }
    }

    /// The socket that receives the data frames.
    pub fn main_receiver(&self) -> &Port {
        match self {
            Ports::Udpu { main, .. } => main,
            Ports::Udp { group, .. } => group,
        }
    }

    /// The sockets to poll for input.
    pub fn readable(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        let list = match self {
            Ports::Udpu { main, .. } => [Some(main), None],
            Ports::Udp { group, token, .. } => [Some(group), Some(token)],
        };
        list.into_iter().flatten().map(AsFd::as_fd)
    }
}

fn join(socket: &Socket, config: &NetConfig, group: IpAddr, own: IpAddr, index: u32) -> io::Result<()> {
    if config.broadcast {
        return socket.set_broadcast(true);
    }
    match (group, own) {
        (IpAddr::V4(group), IpAddr::V4(own)) => {
            // By default, a socket also receives the multicasts of groups that other sockets have joined. An error is
            // ignored, because very old kernels lack the option that turns this off.
            let _old = socket.set_multicast_all_v4(false);
            socket.join_multicast_v4(&group, &own)
        }
        (IpAddr::V6(group), _) => {
            let _old = socket.set_multicast_all_v6(false);
            socket.join_multicast_v6(&group, index)
        }
        _ => Err(io::Error::other(format!(
            "multicast group {group} and local address {own} are in different address families"
        ))),
    }
}

fn configure_sender(socket: &Socket, config: &NetConfig, own: IpAddr, index: u32) -> io::Result<()> {
    if config.broadcast {
        return socket.set_broadcast(true);
    }
    match own {
        IpAddr::V4(own) => {
            socket.set_multicast_loop_v4(false)?;
            socket.set_multicast_ttl_v4(u32::from(config.ttl))?;
            socket.set_multicast_if_v4(&own)
        }
        IpAddr::V6(_) => {
            socket.set_multicast_loop_v6(false)?;
            socket.set_multicast_hops_v6(u32::from(config.ttl))?;
            socket.set_multicast_if_v6(index)
        }
    }
}
