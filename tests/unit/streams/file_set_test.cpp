// The manifest and its files on a simulated disk.
#include "actors/streams/files/file_set.hpp"

#include "actors/state/stream_state.hpp"
#include "storage/sim/sim_env.hpp"
#include "tests/support/writes.hpp"
#include "tests/unit/streams/scripted.hpp"

namespace cairn::testing::file_set_test {

struct edited_files {
  explicit edited_files(std::uint64_t seed = 1) : env(seed) {
    REQUIRE(env.make_directories(disk.directory()).ok());
  }

  std::string run(script_args& args) {
    const std::string& command = args.command();
    if (command == "edit") return edit(args);
    if (command == "show") return show();
    if (command == "restart")
      return restart(args.flag("unpowered") ? crash_keep::none : crash_keep::all);
    if (command == "commit") {
      const status done = files->commit();
      CHECK(files->is_committed() == done.ok());
      return done ? "" : std::string(to_string(done.code()));
    }
    if (command == "sweep") {
      files->remove_obsolete();
    } else if (command == "hold") {
      held = tables(args.option("tables"));
    } else if (command == "capacity") {
      env.set_capacity_bytes(args.number("bytes"));
    } else {
      REQUIRE(command == "forge");
      actors::manifest forged;
      forged.tables.splice(0, 0, tables(args.option("tables")));
      forged.copied = tables(args.option("copied"));
      for (const std::uint64_t entry : args.numbers_option("states"))
        forged.states.push_back(checkpoint_at(entry).state.value());
      forged.last_number = files->new_number();
      REQUIRE(disk.write_manifest(forged).ok());
    }
    return {};
  }

  /// Finds a table in the set, or else makes its file. A file_set never looks into one.
  std::shared_ptr<storage::run_file> table(const std::string& name) {
    for (const auto& list : {files->tables().all(), files->content().copied}) {
      for (const auto& file : list)
        if (names.at(file->path) == name) return file;
    }
    auto file = disk.open({.number = files->new_number(),
                           .cleaned = name.starts_with("cleaned"),
                           .begin = std::stoull(name.substr(name.find(':') + 1)),
                           .end = std::stoull(name.substr(name.find('-') + 1)),
                           .file_bytes = name.size()});
    env.put_file(file->path, as_byte_span(name));
    names[file->path] = name;
    return file;
  }

  actors::run_files tables(const std::optional<std::string>& list) {
    actors::run_files found;
    std::istringstream from(list.value_or(""));
    for (std::string name; std::getline(from, name, ',');)
      found.push_back(table(name));
    return found;
  }

  actors::file_edit checkpoint_at(std::uint64_t entry) {
    actors::applied_streams streams;
    const proto::command append = append_of("x");
    std::vector<append_outcome> outcomes;
    for (std::uint64_t i = 0; i < entry; ++i) {
      const auto e = entry_of_write({&append, 1}, log_index(i + 1), record_offset(i), env.now_ms());
      REQUIRE(streams.apply(e, outcomes).ok());
    }
    const actors::checkpoint taken = streams.take_checkpoint(true);
    actors::state_file_info state{files->new_number(), 0, log_index(entry)};
    REQUIRE(disk.write_state(state, taken.rows).ok());
    names[disk.path(state.name())] = fmt::format("state:{}", entry);
    return {.state = state, .saved = taken.at};
  }

  std::string edit(script_args& args) {
    actors::file_edit change;
    if (const auto entry = args.number_option("checkpoint", 0); entry != 0)
      change = checkpoint_at(entry);
    if (const auto entry = args.number_option("state", 0); entry != 0)
      change.state = checkpoint_at(entry).state;
    change.replaces_states = args.flag("replace_states");
    change.removed = tables(args.option("remove"));
    change.added = tables(args.option("add"));
    if (const auto list = args.option("copied")) change.copied = tables(list);
    if (const auto next = files->after(change); !next) return refusal(next.error());
    files->apply(change);
    return {};
  }

  std::string restart(crash_keep keep) {
    env.crash(keep);
    files = std::make_unique<actors::file_set>(env, "/log");
    const auto found = files->read();
    if (!found) return refusal(found.error());
    files->resume(*found);
    disk.remove_others(files->content());
    return show();
  }

  /// Without the directory and the file's number, which a script does not know.
  static std::string refusal(const error& why) {
    CHECK(why.code == errc::corruption);
    std::string text = why.detail;
    if (text.starts_with('/')) text.erase(0, text.find(' ') + 1);
    if (text.starts_with("file ")) text.erase(0, text.find("does"));
    return "refused: " + text;
  }

  [[nodiscard]] std::string show() const {
    auto others = names;
    std::string text = "set";
    const auto add = [&](const std::string& path) {
      text += fmt::format(" {}{}", names.at(path), env.exists(path) ? "" : " (missing)");
      others.erase(path);
    };
    for (const auto& state : files->content().states)
      add(disk.path(state.name()));
    for (const auto& file : files->tables())
      add(file->path);
    if (!files->content().copied.empty()) text += ", copied";
    for (const auto& file : files->content().copied)
      add(file->path);
    for (const auto& [path, name] : others)
      if (env.exists(path)) text += ", unused " + name;
    return text;
  }

  sim_env env;
  actors::stream_files disk{env, "/log"};
  std::unique_ptr<actors::file_set> files = std::make_unique<actors::file_set>(env, "/log");
  std::map<std::string, std::string> names;  // by path
  actors::run_files held;
};

TEST_CASE("file set: edits show, last and are refused as the script says") {
  check_script<edited_files>("file_set.txt");
}

TEST_CASE("file set: a power cut at any step of a commit leaves the old files or the new ones") {
  bool was_cut = true;
  for (std::uint64_t seed = 0; was_cut; ++seed) {
    CAPTURE(seed);
    edited_files s(seed);
    for (const char* line : {"edit checkpoint=1 add=log:0-1", "commit",
                             "edit replace_states checkpoint=2 remove=log:0-1 add=cleaned:0-2"})
      REQUIRE(run_line(s, line).empty());
    s.env.stop_at(s.env.operations() + 1 + seed / 4);
    const bool committed = s.files->commit().ok();
    if (committed) s.files->remove_obsolete();
    was_cut = s.env.stopped();
    const std::string found = s.restart(crash_keep::at_random);
    const bool went_back = !committed && found == "set state:1 log:0-1";
    CHECK_MESSAGE((went_back || found == "set state:2 cleaned:0-2"), found);
  }
}

}  // namespace cairn::testing::file_set_test
