// Which job runs next, and which tables the cleaner takes.
#include "actors/streams/upkeep/planner.hpp"

#include "actors/streams/upkeep/rewrite_choice.hpp"
#include "tests/unit/streams/scripted.hpp"

namespace cairn::testing::planner_test {

using actors::pace;
using actors::upkeep_job;

struct planned_jobs {
  static constexpr std::uint64_t k_ms_ns = 1'000'000;
  struct step {
    std::string name;
    std::uint64_t takes_ns = 0;
    pace owes = pace::none;
    bool fails = false;
  };

  std::string run(script_args& args) {
    if (args.command() == "turn") return turn(args);
    REQUIRE(args.command() == "due");
    const std::map<std::string, upkeep_job> jobs{
        {"repair", upkeep_job::repair},       {"checkpoint", upkeep_job::checkpoint},
        {"commit", upkeep_job::commit},       {"second_copies", upkeep_job::second_copies},
        {"make_room", upkeep_job::make_room}, {"let_go", upkeep_job::let_go},
        {"erase", upkeep_job::erase},         {"clean", upkeep_job::clean},
        {"scrub", upkeep_job::scrub},         {"merge", upkeep_job::merge}};
    const std::map<std::string, pace> paces{{"none", pace::none},
                                            {"reclaim", pace::reclaim},
                                            {"compress", pace::compress},
                                            {"search", pace::search}};
    const std::uint64_t at_ns = args.number_option("at", 0) * k_ms_ns;
    const std::uint64_t takes_ns = args.number_option("takes", 0) * k_ms_ns;
    const pace owes = paces.at(args.option("pace").value_or("none"));
    while (args.has_word()) {
      const std::string name = args.word("a job");
      facts[jobs.at(name)] = at_ns;
      steps[jobs.at(name)] = {name, takes_ns, owes, args.flag("fails")};
    }
    return {};
  }

  std::string turn(script_args& args) {
    facts.now_ns = args.number("the time") * k_ms_ns;
    facts.copying = args.flag("copying");
    facts.erasure_urgent_ns = args.number_option("urgent", actors::k_never_ns / k_ms_ns) * k_ms_ns;
    const actors::disk_space space{.is_short = args.flag("short")};
    std::string ran;
    for (auto job = plan.next(facts); job != upkeep_job::idle; job = plan.next(facts)) {
      const step& taken = steps.at(job);
      ran += taken.name + ", ";
      facts.now_ns += taken.takes_ns;
      plan.ended(
          taken.fails ? result<pace>(error{errc::disk_full, "full"}) : result<pace>(taken.owes),
          space, facts.now_ns);
    }
    return fmt::format("{}{}wake at {}", ran, plan.is_paused(facts.now_ns) ? "paused, " : "",
                       std::max(facts.now_ns, plan.wake_ns(facts)) / k_ms_ns);
  }

  actors::planner plan;
  actors::upkeep_facts facts;
  std::map<upkeep_job, step> steps;
};

struct measured_tables {
  std::string run(script_args& args) {
    if (args.command() == "choose") return choose(args);
    actors::table_facts table;
    table.cleaned = args.command() == "cleaned";
    REQUIRE((table.cleaned || args.command() == "log"));
    table.begin = tables.size();
    table.end = table.begin + 1;
    table.run_bytes = args.number_option("bytes", 1000);
    (table.cleaned ? table.file_bytes : table.log_bytes) = table.run_bytes;
    table.dead_bytes = args.number_option("dead", 0);
    table.live_bytes = table.run_bytes - table.dead_bytes;
    table.first_ms = table.last_ms = args.number_option("time", 1);
    if (args.flag("compressed")) table.compressed_bytes = table.file_bytes;
    table.damaged = args.flag("damaged");
    tables.push_back(table);
    return {};
  }

  std::string choose(script_args& args) const {
    const actors::table_census census(tables);
    actors::table_layout now{.tables = census, .segment_bytes = 1000, .file_bytes_max = 2000};
    for (const actors::table_facts& table : tables)
      now.in_log += table.cleaned;
    now.space = {args.number_option("room", UINT64_MAX), args.flag("short")};
    now.cap_bytes = args.number_option("cap", 0);
    now.span_ms = args.number_option("span", 0);
    if (const auto old_ms = args.number_option("old", 0); old_ms != 0) now.old_ms = old_ms;
    now.expired_to = args.number_option("expired_to", 0);
    now.dead_to = args.number_option("dead_to", now.expired_to);
    now.sealed_to = args.number_option("sealed_to", tables.size());
    now.damaged_to = args.number_option("damaged_to", 0);
    const actors::rewrite_choice choice = now.choose(!args.flag("keep_log"));
    if (!choice) return "nothing";
    constexpr std::array k_aims{"clean", "free_log", "compress"};
    return fmt::format("{} [{}, {}){}", k_aims.at(static_cast<std::size_t>(choice.why)),
                       choice.first, choice.end, now.compresses(choice) ? " compressed" : "");
  }

  std::vector<actors::table_facts> tables;
};

TEST_CASE("planner: jobs take their turns as the script says") {
  check_script<planned_jobs>("planner.txt");
}

TEST_CASE("planner: tables are chosen as the script says") {
  check_script<measured_tables>("rewrite_choice.txt");
}

TEST_CASE("step gauge: rewrites take large steps only beside heavy writers") {
  constexpr std::uint64_t k_s = actors::k_look_again_ns;
  actors::step_gauge gauge;
  gauge.look(0, k_s);
  CHECK(gauge.wanted_bytes() == 0);
  gauge.look(4000, 2 * k_s);
  CHECK(gauge.wanted_bytes() == 1000);
  gauge.look(40'004'000, 3 * k_s);
  CHECK(gauge.wanted_bytes() == 10'000'000);
  gauge.look(40'004'000, 14 * k_s);
  CHECK(gauge.wanted_bytes() == 0);
}

}  // namespace cairn::testing::planner_test
