// Commands about the bucket. The input is texts. Whatever they say, the packs have no gap, no
// object is both needed and trash, and the rows restore the same table. Each text is also tried as
// the name of an object, and as a catalog.
#include "actors/history/catalog.hpp"
#include "proto/cluster_version.hpp"
#include "storage/base/check.hpp"

namespace history_fuzzer {

using namespace cairn;

/// Most random commands are refused, so this fills in what an honest sender knows.
std::string completed(std::string_view text, const actors::history_table& table) {
  v1::HistoryCommand c;
  if (!c.ParseFromString(std::string(text))) return std::string(text);
  if (c.has_begin() && c.begin().last_job() == 0) {
    c.mutable_begin()->set_last_job(table.head().last_job());
    c.mutable_begin()->set_token(c.begin().token() | actors::k_pack_token_bit);
  }
  if (c.has_commit() && c.commit().pack().job() == 0) {
    c.mutable_commit()->mutable_pack()->set_job(table.head().last_job());
    c.mutable_commit()->mutable_pack()->set_token(table.head().open_token());
  }
  if (c.has_catalog() && c.catalog().job() == 0) {
    c.mutable_catalog()->set_job(table.head().last_job());
    c.mutable_catalog()->set_token(table.head().open_token());
  }
  return c.SerializeAsString();
}

void parse(std::string_view text) {
  CAIRN_CHECK(!actors::job_of(text) || storage::object_store::is_name(text), "a bad name");
  static_cast<void>(actors::decode_catalog(text));
  v1::Catalog catalog;
  if (!catalog.ParseFromString(std::string(text))) return;
  const auto decoded = actors::decode_catalog(actors::encode_catalog(catalog));
  CAIRN_CHECK(!decoded || std::ranges::all_of(decoded->packs(), actors::is_well_formed),
              "a catalog has a malformed pack");
}

extern "C" int history_fuzz(const std::uint8_t* data, std::size_t size) {
  actors::table_list tables;
  actors::history_table table(tables);
  std::uint64_t entry = 1;
  for (varint_reader from(as_text(std::as_bytes(std::span(data, size)))); !from.empty(); ++entry) {
    const std::string_view text = from.text();
    parse(text);
    static_cast<void>(table.apply(
        completed(text, table),
        {log_index(entry), record_offset(100 + entry), 1, entry, proto::k_cluster_version_max}));
    for (const auto& catalog : {table.head().catalog(), table.head().streams_catalog()})
      CAIRN_CHECK(!table.trash().contains(catalog.job()), "catalog {} is trash", catalog.job());
    std::uint64_t end = 0;
    for (const auto& [begin, pack] : table.packs()) {
      CAIRN_CHECK(begin == end && pack->begin() == end && pack->end() > end, "a gap at {}", end);
      CAIRN_CHECK(!table.trash().contains(pack->job()), "pack {} is trash", pack->job());
      end = pack->end();
    }
  }
  actors::table_list loaded;
  actors::history_table restored(loaded);
  const actors::state_rows rows = tables.take_changes(true);
  for (const std::string& block : rows.blocks) {
    for (varint_reader from(block); !from.empty();) {
      const std::uint64_t key = from.number();
      CAIRN_CHECK(loaded.restore(key, from.text()).ok(), "a row is refused");
    }
  }
  CAIRN_CHECK(loaded.take_changes(true).blocks == rows.blocks, "the restored table differs");
  return 0;
}

}  // namespace history_fuzzer
