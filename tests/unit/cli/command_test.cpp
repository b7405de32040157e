// The program itself: what it prints and how it exits.
#include "apps/session/context.hpp"
#include "storage/files/posix_env.hpp"
#include "storage/log/segmented_log.hpp"
#include "tests/support/mentions.hpp"
#include "tests/support/paths.hpp"
#include "tests/support/temporary_directory.hpp"
#include "tests/unit/cli/fake_node.hpp"
#include "tests/unit/recorder/recorded_trio.hpp"

#include <array>
#include <cstdio>
#include <doctest/doctest.h>
#include <fstream>
#include <future>
#include <string>
#include <sys/wait.h>
#include <thread>

using namespace cairn;
using namespace cairn::cli;
using cairn::testing::append_fault;
using cairn::testing::fake_node;

namespace {

struct finished {
  int code = -1;
  std::string text;  // stdout and stderr
};

// Runs a shell command in which `cairn` is the program under test.
finished run(const std::string& command) {
  const auto line = "cairn() { '" + cairn::testing::program_path("cairn") + "' \"$@\"; }; { " +
                    command + " ; } 2>&1";
  FILE* pipe = ::popen(line.c_str(), "r");
  REQUIRE(pipe != nullptr);
  finished done;
  std::array<char, 4096> chunk{};
  while (const auto got = std::fread(chunk.data(), 1, chunk.size(), pipe)) {
    done.text.append(chunk.data(), got);
  }
  const int status = ::pclose(pipe);
  done.code = WIFEXITED(status) ? WEXITSTATUS(status) : -1;
  return done;
}

// A bench ends with a request on its way, which must not use up the next fault. The node serves one
// connection after the other, so that request is done when another one is answered.
void drain(const fake_node& node) {
  CHECK(run("cairn -s " + node.url() + " streams describe").code == exit_ok);
}

bool says(const finished& done, std::string_view text) {
  return done.text.find(text) != std::string::npos;
}

}  // namespace

TEST_CASE("cairn: the version and the console's help need no node") {
  for (const std::string command :
       {"--version", "-s 127.0.0.1:1 console -c help -c 'help trace'"}) {
    const auto done = run("cairn " + command);
    CHECK_MESSAGE(done.code == exit_ok, done.text);
    CHECK_FALSE(done.text.empty());
  }
}

TEST_CASE("cairn: every command has help with an example and exits with 0") {
  CHECK(says(run("cairn --help"), "Exit codes"));
  for (const std::string command : {"append", "read", "tail", "streams describe", "verify", "bench",
                                    "cluster members", "cluster add", "cluster remove",
                                    "cluster leave", "cluster transfer-leader", "ready", "sim"}) {
    const auto help = run("cairn " + command + " --help");
    CHECK(help.code == exit_ok);
    CHECK_MESSAGE(says(help, "Example"), command);
  }
}

TEST_CASE("cairn: groups of commands show examples of their own") {
  for (const std::string group : {"cluster", "streams", "streams list", "recorder"}) {
    const auto help = run("cairn " + group + " --help");
    CHECK(help.code == exit_ok);
    CHECK_MESSAGE(says(help, "\n  cairn " + group), help.text);
    CHECK_FALSE_MESSAGE(says(help, "cairn append events.ndjson"), help.text);
  }
}

TEST_CASE("cairn: the help explains packs, dead letters and tombstones where it uses them") {
  CHECK(says(run("cairn verify --help"), "objects"));
  CHECK(says(run("cairn subscriptions requeue --help"), "dead-letter stream"));
  CHECK(says(run("cairn streams set --help"), "deletes a key"));
}

TEST_CASE("cairn help: is the same as --help") {
  for (const std::string command : {"", " cluster", " cluster add", " replay"}) {
    const auto help = run("cairn help" + command);
    CHECK_MESSAGE(help.code == exit_ok, help.text);
    CHECK(help.text == run("cairn" + command + " --help").text);
  }
  const auto unknown = run("cairn help cluster frobnicate");
  CHECK(unknown.code == exit_usage);
  CHECK(testing::mentions(unknown.text, {"'frobnicate'"}));
}

TEST_CASE("cairn: bash completes commands, options and values, and leaves files to itself") {
  const auto complete = [](const std::string& line) {
    // `line` is split as bash does; its last word is the one at the cursor.
    const auto done =
        run("bash -c 'source <(\"$0\" completion bash); COMP_WORDS=(\"$@\"); COMP_WORDS[0]=$0; "
            "COMP_CWORD=$(($# - 1)); _cairn; echo \"${COMPREPLY[*]}\"' '" +
            cairn::testing::program_path("cairn") + "' " + line);
    CHECK(done.code == 0);
    return done.text;
  };
  CHECK(complete("cairn he") == "help\n");
  CHECK(complete("cairn help rea") == "read ready\n");
  CHECK(complete("cairn re") == "read ready recorder replay restore\n");
  CHECK(complete("cairn cluster tr") == "transfer-leader\n");
  CHECK(complete("cairn -s http://a recorder ''") == "save\n");
  CHECK(complete("cairn replay --show ''") == "all changes elections\n");
  CHECK(complete("cairn replay --show changes --st") == "--step\n");
  CHECK(complete("cairn append --qui") == "--quiet\n");
  CHECK(complete("cairn completion z") == "zsh\n");
  CHECK(complete("cairn verify ''") == "\n");
  CHECK(complete("cairn nonsense ''").find("append ") != std::string::npos);
}

TEST_CASE("cairn: wrong usage exits with 2 and names what is wrong") {
  struct row {
    std::string command;
    std::string_view reason;
  };
  for (const auto& [command, reason] : {
           row{"cairn", "append, read, tail, streams"},
           row{"cairn frobnicate", "'frobnicate'"},
           row{"cairn apend", "'cairn append'"},
           row{"cairn members", "'cairn cluster members'"},
           row{"cairn help raed", "'cairn read'"},
           row{"cairn tail orders --stream a", "exclude each other"},
           row{"cairn read --steam x", "'--stream'"},
           row{"cairn streams list --prefx=a", "'--prefix'"},
           row{"cairn read --stream a -f --until 1h", "--until"},
           row{"cairn read --from cursor:", "cursor:NAME"},
           row{"cairn read --from-time 01/02/2026", "2026-11-22"},
           row{"cairn read --frobnicate", "--frobnicate"},
           row{"cairn read --limit x", "--limit"},
           row{"cairn read --from x", "--from x"},
           row{"cairn read --from 1 --from-time 2", "--from"},
           row{"cairn read --format xml", "json, ndjson, raw, text"},
           row{"cairn --ca /nonexistent.pem read", "/nonexistent.pem"},
           row{"CAIRN_TOKEN_FILE=/nonexistent cairn read", "/nonexistent"},
           row{"CAIRN_TOKEN='a b' cairn read", "invalid token"},
           row{"cairn streams set a", "missing setting"},
           row{"cairn streams create a --retention-ms 7x", "'7x'"},
           row{"cairn streams delete", "STREAM"},
           row{"CAIRN_SERVER=a:b cairn read", "invalid port \"b\""},
           row{"cairn append --producer a --idempotency-key b", "--idempotency-key"},
           row{"cairn append --producer 'a b'", "'a b'"},
           row{"cairn append --epoch 1", "--producer"},
           row{"cairn append --idempotency-key k --batch-records 5", "--batch-records"},
           row{"cairn tail -f --format json", "--format json"},
           row{"cairn cluster", "members"},
           row{"cairn cluster remove", "NODE"},
           row{"cairn cluster remove a/b", "'a/b'"},
           row{"cairn cluster add n4", "PEER"},
           row{"CAIRN_SERVER=n1:1,n2:1 cairn cluster leave", "2 nodes"},
           row{"cairn append --batch-records 0", "1 to 100,000"},
           row{"cairn append --from-line 1,5", "--from-line: '1,5'"},
           row{"cairn tail -n ,500", "',500'"},
           row{"cairn bench -c 4,0960", "'4,0960'"},
           row{"cairn bench -d soon", "'soon'"},
           row{"cairn replay x --from 0", "--from: '0'"},
           row{"cairn replay x --until 99999999999999999999", "--until"},
           row{"cairn replay x --from 1,020 --until 10", "--until 10"},
           row{"cairn console explain", "cairn console -c explain"},
           row{"cairn console where 4711", "cairn console -c 'where 4711'\n"},
           row{"cairn console --frobnicate", "--frobnicate"},
           row{"cairn verify", "DIR"},
           row{"cairn verify /nonexistent-directory", "/nonexistent-directory"},
       }) {
    const auto done = run(command);
    CHECK_MESSAGE(done.code == exit_usage, command, ": ", done.text);
    CHECK_MESSAGE(says(done, reason), command, ": ", done.text);
  }
}

TEST_CASE("cairn: without a node it exits with 3 and says what to do") {
  std::string url;
  {
    const fake_node gone;
    url = gone.url();
  }
  for (const std::string command : {"append /dev/null", "read", "tail", "tail -f", "streams list",
                                    "streams describe", "bench"}) {
    const auto done = run("cairn -s " + url + " " + command);
    CHECK_MESSAGE(done.code == exit_unreachable, command);
    CHECK(testing::mentions(done.text, {url.substr(url.rfind(':') + 1)}));
  }
}

TEST_CASE("cairn append and read: what goes in comes out") {
  fake_node node;
  const auto server = "cairn -s " + node.url() + " ";
  const auto stored = run("printf '{\"a\":1}\\n[2]\\n' | " + server + "append --json -q");
  CHECK(stored.code == exit_ok);
  CHECK(says(stored,
             "{\"stream\":\"default\",\"stored\":2,\"already_there\":0,\"unknown\":0,"
             "\"first_offset\":0,\"next_offset\":2,\"next_line\":3,"));
  CHECK(run("printf 'plain \"text\"' | " + server + "append --format text -q").code == exit_ok);
  const auto raw = run(server + "read --format raw");
  CHECK(raw.code == exit_ok);
  CHECK(raw.text == "{\"a\":1}\n[2]\n\"plain \\\"text\\\"\"\n");
  CHECK(run(server + "read --from 2 --format text").text == "plain \"text\"\n");
  CHECK(run(server + "read --from 1 --limit 1 --format raw").text == "[2]\n");
  CHECK(run(server + "tail -n 2 --format raw").text == "[2]\n\"plain \\\"text\\\"\"\n");
  CHECK(says(run(server + "streams describe"), "next offset     3"));
  const auto beyond = run(server + "read --from 9");
  CHECK(beyond.code == exit_failed);
  CHECK(testing::mentions(beyond.text, {"offset-not-written", "0", "3"}));
}

TEST_CASE("cairn cluster: members are a table, or what the node says") {
  fake_node node;
  const std::string document =
      R"({"cluster_id":"c","node":"n1","members":[)"
      R"({"id":"n1","state":"alive","http":"127.0.0.1:8081","grpc":"","peer":"127.0.0.1:7081","zone":""},)"
      R"({"id":"n2","state":"failed","http":"127.0.0.1:8082","grpc":"","peer":"127.0.0.1:7082","zone":"b"}]})";
  node.set_cluster(document);
  const auto server = "cairn -s " + node.url() + " cluster ";
  const auto table = run(server + "members");
  CHECK(table.code == exit_ok);
  CHECK(says(table, "NODE  STATE   ROLE  LAG  HTTP            PEER            ZONE\n"));
  CHECK(says(table, "n2    failed  -       -  127.0.0.1:8082  127.0.0.1:7082  b\n"));
  CHECK(run(server + "members -o json").text == document);
}

TEST_CASE("cairn cluster: changes are sent to the node, and their outcome is reported") {
  fake_node node;
  node.set_cluster(R"({"cluster_id":"c","node":"n7","members":[]})");
  const auto server = "cairn -s " + node.url() + " cluster ";
  CHECK(run(server + "remove n2").code == exit_ok);
  CHECK(run(server + "add n4 10.0.0.4:7080 --wait 3").code == exit_ok);
  CHECK(run(server + "transfer-leader n3").code == exit_ok);
  CHECK(run(server + "leave -o json").text == "{}");
  CHECK(node.changes() ==
        std::vector<std::string>{
            "DELETE /v1/cluster/members/n2?timeout_ms=10000 ",
            R"(POST /v1/cluster/members?timeout_ms=3000 {"id":"n4","peer":"10.0.0.4:7080"})",
            R"(POST /v1/log/leader?timeout_ms=10000 {"node":"n3"})",
            "DELETE /v1/cluster/members/n7?timeout_ms=10000 "});

  node.set_change_answer(404, R"({"status":404,"code":"not-found","title":"t",)"
                              R"("detail":"there is no member 'n9'","outcome":"rejected"})");
  const auto unknown_node = run(server + "remove n9");
  CHECK(unknown_node.code == exit_failed);
  CHECK(says(unknown_node, "there is no member 'n9'"));
  node.set_change_answer(504, R"({"status":504,"code":"outcome-unknown","title":"t",)"
                              R"("detail":"leadership was lost","outcome":"unknown"})");
  const auto unknown = run(server + "remove n2");
  CHECK(unknown.code == exit_unknown);
  CHECK(says(unknown, "cairn cluster members"));  // shows whether it happened
}

TEST_CASE("cairn read: a reader that goes away ends it quietly") {
  fake_node node;
  for (int i = 0; i < 5000; ++i)
    node.add_value("\"" + std::string(200, 'x') + "\"");
  CHECK(run("cairn -q -s " + node.url() + " read --format raw | head -n 1").text ==
        "\"" + std::string(200, 'x') + "\"\n");
}

TEST_CASE("cairn read: without a leader it prints what the node has, and says so") {
  fake_node node;
  for (const auto* value : {"1", "2", "3"})
    node.add_value(value);
  node.lose_leader();
  const auto done = run("cairn -s " + node.url() + " read --format raw");
  CHECK(done.code == exit_ok);
  CHECK(says(done, "1\n2\n3\n"));
  CHECK(testing::mentions(done.text, {"one node"}));
}

TEST_CASE("cairn tail -f: continues after its event stream ends") {
  fake_node node;
  for (int i = 0; i < 9; ++i)
    node.add_value(std::to_string(i));
  node.end_streams_after(2);
  const auto tail =
      run("cairn -s " + node.url() + " tail -f --retry 30 --from 0 --format raw | head -n 5");
  CHECK(tail.text == "0\n1\n2\n3\n4\n");
}

TEST_CASE("cairn append: a bad line is named, what is before it is stored") {
  fake_node node;
  const auto done = run("printf '1\\n2\\n{bad}\\n4\\n' | cairn -s " + node.url() + " append");
  CHECK(done.code == exit_failed);
  CHECK(testing::mentions(done.text, {"standard input", "line 3"}));

  CHECK(node.values() == std::vector<std::string>{"1", "2"});
}

TEST_CASE("cairn append: an outcome that stays unknown exits with 4 and tells how to continue") {
  fake_node node;
  node.add_fault(append_fault::unknown_stored);
  node.add_fault(append_fault::unknown_not_stored);
  const testing::temporary_directory directory;
  std::ofstream(directory.path() + "/lines") << "1\n2\n";
  const auto command = "cairn -s " + node.url() + " append " + directory.path() + "/lines ";
  const auto done = run(command);
  CHECK(done.code == exit_unknown);
  CHECK(says(done, "1 to 2"));
  const auto advice = done.text.substr(done.text.find("--producer"));
  CHECK(run(command + advice.substr(0, advice.size() - 1)).code == exit_ok);
  CHECK(node.values() == std::vector<std::string>{"1", "2"});
}

TEST_CASE("cairn append: a file that cannot be read is named") {
  const auto missing = run("cairn append /nonexistent/file");
  CHECK(missing.code == exit_failed);
  CHECK(says(missing, "/nonexistent/file: No such file or directory"));
  CHECK(testing::mentions(run("cairn append /").text, {"/:", "directory"}));
}

TEST_CASE("cairn bench: measures, and fails when requests do") {
  fake_node node;
  const auto bench = "cairn -s " + node.url() + " bench append -c 1 -d 0.1 --warm-up 0 ";
  const auto good = run(bench + "--batch 3 -o json");
  drain(node);
  CHECK(good.code == exit_ok);
  CHECK(says(good, "\"failed\":{},\"broken_connections\":0"));
  CHECK(node.values().size() % 3 == 0);
  CHECK(node.values().size() > 3);
  node.add_fault(append_fault::busy);
  node.add_fault(append_fault::drop_after);
  const auto bad = run(bench);
  CHECK(bad.code == exit_failed);
  CHECK(says(bad, "FAILED with 503: 1 requests"));
  CHECK(says(bad, "FAILED requests: 2"));
  CHECK(says(bad, "BROKEN connections: 1"));
}

TEST_CASE("cairn bench: moves to the next server when one disconnects, is down or stays silent") {
  fake_node node;
  fake_node other(node);
  std::string gone;
  {
    const fake_node away;
    gone = away.url();
  }
  const auto bench = [](const std::string& servers) {
    return run("cairn --timeout 0.2 -s " + servers +
               " bench append -c 1 -d 0.7 --warm-up 0 -o json");
  };
  node.add_fault(append_fault::drop_before);
  const auto next = bench(node.url() + "," + other.url());
  CHECK_MESSAGE(next.code == exit_failed, next.text);
  CHECK(says(next, "\"failed\":{},\"broken_connections\":1,\"failed_requests\":1,"));
  CHECK(node.append_count() == 1);
  CHECK(other.append_count() > 1);

  node.add_fault(append_fault::drop_before);
  const auto round = bench(node.url() + "," + gone);
  drain(node);
  CHECK_MESSAGE(round.code == exit_failed, round.text);
  CHECK(says(round, "\"broken_connections\":1,"));
  CHECK(node.append_count() > 2);

  // The kernel accepts connections to this port, but nothing reads from them.
  boost::asio::io_context io;
  const boost::asio::ip::tcp::acceptor silent(io, {boost::asio::ip::address_v4::loopback(), 0});
  const auto silent_url = "127.0.0.1:" + std::to_string(silent.local_endpoint().port());
  node.add_fault(append_fault::drop_before);
  const auto appends = node.append_count();
  const auto waited = bench(node.url() + "," + silent_url);
  CHECK_MESSAGE(waited.code == exit_failed, waited.text);
  CHECK(says(waited, "\"broken_connections\":2,"));
  CHECK(node.append_count() > appends + 1);
}

TEST_CASE("cairn bench: when no server is left it shows what it measured and exits with 3") {
  auto node = std::make_unique<fake_node>();
  const auto command = "cairn -s " + node->url() + " bench append -c 1 -d 60 --warm-up 0";
  auto running = std::async(std::launch::async, [&] { return run(command); });
  while (node->append_count() < 3)
    std::this_thread::yield();
  node.reset();
  const auto done = running.get();
  CHECK_MESSAGE(done.code == exit_unreachable, done.text);
  CHECK(says(done, "requests/s"));
  CHECK(says(done, "FAILED requests: "));
  CHECK(says(done, "127.0.0.1:"));
}

TEST_CASE("cairn replay: an empty selection is reported with the recorded range") {
  testing::recorded_trio trio;
  const auto leader = trio.await_leader();
  trio.tick(1000);
  const testing::temporary_directory directory;
  const auto dump = trio.recorder(leader).dump("a test", 1'700'000'000'000);
  const auto file = directory.path() + "/n.dump";
  std::ofstream(file, std::ios::binary)
      .write(reinterpret_cast<const char*>(dump.data()), static_cast<std::streamsize>(dump.size()));
  const auto replay = "cairn replay " + file + " ";
  std::uint64_t steps = 0;
  const auto decoded = testing::dump_of(trio.recorder(leader));
  for (const auto& chunk : decoded.chunks)
    steps += chunk.steps.size();
  const auto count = count_text(steps);
  REQUIRE(count.find(',') != std::string::npos);

  const auto last = run(replay + "--from " + count);
  CHECK(last.code == exit_ok);
  CHECK_FALSE(says(last, "nothing to show"));
  const auto beyond = run(replay + "--from 200,000");
  CHECK(beyond.code == exit_ok);
  CHECK(testing::mentions(beyond.text, {"--from", "1 to " + count}));
  const auto quiet = run(replay + "--show elections --from 1000 --until 1,001");
  CHECK(quiet.code == exit_ok);

  CHECK(testing::mentions(quiet.text, {"1970-01-", "leadership", "1 to " + count}));
  CHECK(run(replay + "--from 200000 -o json 2>/dev/null").text.empty());
  CHECK(says(run(replay + "--from 200000 -o json"), "nothing to show"));
}

TEST_CASE("cairn verify: a log without a segment is a log") {
  const testing::temporary_directory directory;
  const auto env = storage::make_posix_env();
  storage::recovery_report report;
  REQUIRE(storage::segmented_log::open(*env, directory.path(), {}, report).ok());
  const auto sound = run("cairn verify " + directory.path());
  CHECK(sound.code == exit_ok);
  CHECK(says(sound, "0 segments"));
}

TEST_CASE("cairn verify: garbage where a segment should be is damage") {
  const testing::temporary_directory directory;
  CHECK(run("cairn verify " + directory.path()).code == exit_usage);
  std::ofstream(directory.path() + "/00000000000000000001.store") << std::string(10'000, 'x');
  const auto damaged = run("cairn verify " + directory.path());
  CHECK(damaged.code == exit_failed);
  CHECK(says(damaged, "00000000000000000001.store"));
}
