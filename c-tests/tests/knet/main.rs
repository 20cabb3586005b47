//! The knet transport in rings with Debian's corosync.
//!
//! These tests mostly wait for link timers, so they have a harness that runs more of them at once than there are cores.

mod bad_input;
mod cluster;
mod crypto;
mod links;
mod membership;
mod tools;

use libtest_mimic::{Arguments, Trial};

const CONCURRENT_TESTS: usize = 5;

/// A test that is missing from the list is reported as dead code.
macro_rules! trials {
    ($($test:path,)*) => { vec![$(trial(stringify!($test), $test)),*] };
}

/// Runs a test in a thread of its name, which panics and skips report.
fn trial(name: &'static str, test: fn()) -> Trial {
    Trial::test(name, move || {
        let result = std::thread::Builder::new().name(name.to_owned()).spawn(test)?.join();
        result.map_err(|panic| std::panic::resume_unwind(panic))
    })
}

fn main() -> std::process::ExitCode {
    let mut arguments = Arguments::from_args();
    arguments.test_threads.get_or_insert(CONCURRENT_TESTS);
    let tests = trials![
        membership::kills_and_restarts_beside_one_corosync,
        membership::kills_and_restarts_beside_two_corosyncs,
        membership::rolling_replacement_in_both_directions,
        membership::a_reload_adds_and_removes_a_node,
        membership::a_single_node_grows_into_a_cluster,
        membership::case_b69_an_address_and_a_name_appear_after_the_start,
        membership::files_of_cluster_tools_start_and_join_corosync,
        links::failover_with_default_timers,
        links::failover_beside_one_corosync,
        links::failover_beside_two_corosyncs_over_ipv6,
        links::passive_mode_follows_the_priorities,
        links::active_mode_sends_on_every_link,
        links::round_robin_mode_alternates,
        links::the_last_of_eight_links_carries_the_ring,
        links::a_reload_adds_and_removes_links,
        links::case_b64_colliding_ports_and_impossible_links,
        links::case_b67_local_faults_of_one_link,
        links::case_b71_flapping_links_recover,
        links::case_f04_data_leaves_a_congested_link,
        links::a_black_hole_lowers_the_path_mtu,
        links::a_black_hole_appears_under_load,
        links::the_mtu_follows_the_interface_and_knet_mtu,
        links::ip_dscp_marks_every_packet,
        tools::links_are_shown_and_logged_as_by_corosync,
        tools::counters_match_the_peer_and_can_be_tracked_and_cleared,
        tools::notifyd_reports_links_including_those_of_a_reload,
        crypto::every_cipher_and_hash_against_nss,
        crypto::every_cipher_and_hash_against_openssl,
        crypto::a_reload_switches_encryption_on_and_off,
        crypto::keys_rotate_idle_and_under_load,
        crypto::keys_rotate_beside_one_corosync,
        crypto::keys_rotate_beside_two_corosyncs,
        crypto::keys_rotate_when_each_node_reloads_by_itself,
        crypto::session_keys_follow_the_members_and_the_settings,
        crypto::every_compression_model,
        crypto::send_workers_keep_the_order_of_large_messages,
        crypto::keys_stay_out_of_logs_reports_and_the_blackbox,
        bad_input::a_peer_with_other_crypto_is_dropped_counted_and_named,
        bad_input::replayed_traffic_is_not_delivered_and_an_old_key_expires,
        bad_input::case_b73_a_flood_of_random_packets,
        bad_input::case_b75_spoofed_nodes_and_links,
        bad_input::case_b77_impossible_and_unfinished_fragments,
        bad_input::case_b81_truncated_encrypted_packets,
        bad_input::case_b81_truncated_clear_packets,
    ];
    libtest_mimic::run(&arguments, tests).exit_code()
}
