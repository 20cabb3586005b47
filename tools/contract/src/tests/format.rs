//! Reading and printing scenarios.

use crate::{parse, scenario_files, Search};

#[test]
fn a_printed_scenario_can_be_read_again() {
    let files = scenario_files()
        .into_iter()
        .map(|file| parse(&std::fs::read_to_string(file).expect("readable")).expect("valid"));
    for scenario in files.chain((0..60).flat_map(|seed| Search::ALL.map(|search| search.draw(seed)))) {
        assert_eq!(parse(&scenario.to_string()), Ok(scenario));
    }
}

#[test]
fn an_error_names_the_line_and_the_remedy() {
    let cases = [
        ("", "line 1: begin with \"nodes N\""),
        ("# many;nodes 10", "line 2: begin with \"nodes N\""),
        ("nodes 3;two_node", "line 2: two_node needs \"nodes 2\""),
        ("nodes 3;token 0", "line 2: write a timeout from 0.5 to 3600 seconds"),
        ("nodes 3;failure_timeout 3601", "line 2: write a timeout from 0.5 to 3600 seconds"),
        ("nodes 2;two_node;device sync_timeout 5", "line 3: a device replaces two_node"),
        ("nodes 3;last_man_standing;auto_tie_breaker", "line 3: with an odd number of nodes, choose"),
        ("nodes 3;expect at 3: 1 sees * with quorum;end at 2", "line 2: the scenario has ended by then"),
        (
            "nodes 3;at 0: stop 3;at 1: remove 3;at 2: start 3;end at 5",
            "line 4: cannot start 3 at 2s: the node has been",
        ),
        ("nodes 3;at 0: cut 1 - 4", "line 2: write a node from 1 to 3"),
        ("nodes 3;at 0: cut 1 < 2", "line 2: write - for both directions or > for one"),
        ("nodes 3;at 0: lose 101% 1 - 2", "line 2: write 0% to 100%"),
        ("nodes 3;links 4", "line 2: write a number of links from 1 to 3"),
        ("nodes 3;links 2;transport udpu", "line 3: only knet has several links"),
        ("nodes 3;at 0: cut 1 - 2 on link 1", "line 2: write a link from 0 to 0"),
        ("nodes 3;at 0: delay 2 to 1 1 - 2", "line 2: write the shorter delay first"),
        ("nodes 3;at 0: limit 1 to 0 kbit/s", "line 2: write a rate from 1 to"),
        ("nodes 3;at 0 to 9 every 0: kill 1", "line 2: write times and an interval"),
        ("nodes 3;at 0: add 1;end at 5", "line 2: cannot add 1 at 0ns: the node is in the nodelist"),
        ("nodes 3;at 0: explode 1", "line 2: unknown action \"explode 1\""),
        ("nodes 3;at 1e99: kill 1", "line 2: write a time in seconds"),
        ("nodes 3;at 0: heal for 1", "line 2: \"heal 1,2,3 - 1,2,3\" is no fault that can end"),
        ("nodes 3;at 0: kill 1;wait_for_all", "line 3: after the first step"),
        ("nodes 3;at 0: kill 1", "line 2: add a line \"end at SECONDS\""),
        ("nodes 3;at 2: pause 1;at 1: kill 1;end at 5", "line 2: cannot pause 1 at 2s: the node is not running"),
        ("nodes 3;at 0: kill 1 for 9;end at 5", "line 2: cannot start 1 at 9s: the scenario has ended"),
    ];
    for (text, expected) in cases {
        let error = parse(&text.replace(';', "\n")).expect_err("it is invalid").to_string();
        assert!(error.starts_with(expected), "{text}: {error}");
    }
}
