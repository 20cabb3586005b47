//! Sends datagrams through a switch. The tests check only order and lower bounds of time, which hold on a busy host.

use std::net::UdpSocket;
use std::sync::mpsc;
use std::time::{Duration, Instant};

use c_tests::lab::{link_address, Config, Lab, Switch};
use evensong_contract::{Packet, Passage};
use nix::sys::socket::{setsockopt, sockopt};

const PORT: u16 = 7000;
/// The Ethernet, IPv4 and UDP headers.
const HEADERS: u32 = 42;
/// The size of the tests' datagrams. It distinguishes them from ARP and neighbour discovery.
const SIZE: usize = 1000;
const DELAY: Duration = Duration::from_millis(50);

fn socket(lab: &Lab, node: usize) -> UdpSocket {
    let socket = lab.node(node).within(|| UdpSocket::bind(("0.0.0.0", PORT))).expect("the port must be free");
    socket.set_read_timeout(Some(Duration::from_secs(20))).expect("setting a timeout must succeed");
    socket
}

fn send(socket: &UdpSocket, node: usize, link: u8, mark: u8) {
    socket.send_to(&[mark; SIZE], (link_address(node, link), PORT)).expect("the datagram must be sent");
}

/// The marks of the next datagrams.
fn receive(socket: &UdpSocket, count: usize) -> Vec<u8> {
    let mut buffer = [0; 2 * SIZE];
    let next = |_| {
        assert_eq!(socket.recv(&mut buffer).expect("a datagram must arrive"), SIZE);
        buffer[0]
    };
    (0..count).map(next).collect()
}

/// A route that asks `route` about the tests' datagrams, and passes all other packets at once.
fn for_datagrams(
    mut route: impl FnMut(Packet) -> Option<Passage> + Send,
) -> impl FnMut(Packet, Instant) -> Option<Passage> + Send {
    move |packet, _| if packet.bytes as usize > SIZE { route(packet) } else { Some(Passage::default()) }
}

#[test]
fn a_constant_delay_keeps_the_order() {
    let Some(lab) = Lab::new(2) else { return };
    // The kernel lets new datagrams overtake those that have waited for ARP.
    lab.pin_neighbours();
    let _switch = lab.insert_switch(for_datagrams(|_| Some(Passage { delay: DELAY, ..Passage::default() })));
    let (sender, receiver, start) = (socket(&lab, 1), socket(&lab, 2), Instant::now());
    (0..40).for_each(|mark| send(&sender, 2, 0, mark));
    assert_eq!(receive(&receiver, 1), [0]);
    assert!(start.elapsed() >= DELAY);
    assert_eq!(receive(&receiver, 39), Vec::from_iter(1..40));
}

#[test]
fn the_route_drops_duplicates_and_reorders() {
    let Some(lab) = Lab::new(2) else { return };
    lab.pin_neighbours();
    let late = Passage { wait: Duration::from_secs(1), ..Passage::default() };
    let mut passages = [Some(late), None, Some(Passage { duplicate: Some(DELAY), ..Passage::default() })].into_iter();
    let _switch = lab.insert_switch(for_datagrams(move |_| passages.next().flatten()));
    let (sender, receiver) = (socket(&lab, 1), socket(&lab, 2));
    (0..3).for_each(|mark| send(&sender, 2, 0, mark));
    assert_eq!(receive(&receiver, 3), [2, 2, 0]);
}

#[test]
fn a_broadcast_reaches_the_other_nodes_of_its_link_only() {
    let Some(lab) = Lab::new(3) else { return };
    lab.configure(Config::default().links(&[0, 1]));
    let (log, routed) = mpsc::channel();
    let _switch = lab.insert_switch(for_datagrams(move |packet| log.send(packet).ok().map(|()| Passage::default())));
    let [sender, second, third] = [1, 2, 3].map(|node| socket(&lab, node));
    sender.set_broadcast(true).expect("broadcasts must be allowed");
    sender.send_to(&[7; SIZE], ("10.88.1.255", PORT)).expect("the datagram must be sent");
    assert_eq!([receive(&second, 1), receive(&third, 1)], [[7], [7]]);
    let expected = [2, 3].map(|to| (1, to, 1, SIZE as u32 + HEADERS));
    assert_eq!(Vec::from_iter(routed.try_iter().map(|it| (it.from, it.to, it.link, it.bytes))), expected);
}

#[test]
fn a_path_loss_affects_one_direction_of_one_link() {
    let Some(lab) = Lab::new(2) else { return };
    lab.configure(Config::default().links(&[0, 1]));
    lab.pin_neighbours();
    let _switch = lab.insert_switch(|_, _| Some(Passage::default()));
    let (one, two) = (socket(&lab, 1), socket(&lab, 2));
    lab.set_path_losses(&[(1, 2, 0, 100)]);
    send(&one, 2, 0, 1);
    send(&one, 2, 1, 2);
    send(&two, 1, 0, 3);
    assert_eq!([receive(&two, 1), receive(&one, 1)], [[2], [3]]);
    lab.set_path_losses(&[]);
    send(&one, 2, 0, 4);
    assert_eq!(receive(&two, 1), [4]);
}

#[test]
fn a_gso_batch_has_the_size_of_its_packets_and_is_split_only_without_gso() {
    let Some(lab) = Lab::new(2) else { return };
    let (log, routed) = mpsc::channel();
    let switch = lab.insert_switch(for_datagrams(move |it| log.send(it.bytes).ok().map(|()| Passage::default())));
    let (sender, receiver) = (socket(&lab, 1), socket(&lab, 2));
    setsockopt(&sender, sockopt::UdpGsoSegment, &(SIZE as i32)).expect("the kernel must have UDP GSO");
    let sizes = || {
        sender.send_to(&[5; 20 * SIZE], (link_address(2, 0), PORT)).expect("the batch must be sent");
        assert_eq!(receive(&receiver, 20), [5; 20]);
        Vec::from_iter(routed.try_iter())
    };
    let packet = SIZE as u32 + HEADERS;
    assert_eq!(sizes(), if Switch::passes_batches() { vec![20 * packet] } else { vec![packet; 20] });
    lab.disable_gso();
    assert_eq!(sizes(), [packet; 20]);
    assert!(switch.packets() >= 40);
}
