cairn_library(base
  SRCS base/amount.cpp base/check.cpp base/checksum.cpp base/checksum_wide.cpp
    base/cluster_settings.cpp base/errc.cpp base/log_line.cpp base/packed_map.cpp
    base/retirement.cpp base/rfc3339.cpp base/read.cpp base/result.cpp base/text.cpp
  DEPS fmt::fmt PkgConfig::xxhash)
# xxHash's inlined form relies on the optimiser; -Og cannot build it.
set_source_files_properties(base/checksum.cpp PROPERTIES COMPILE_OPTIONS -O2 SKIP_PRECOMPILE_HEADERS ON)

cairn_library(storage
  SRCS
    files/block_file.cpp
    files/file_window.cpp
    files/paths.cpp
    files/posix_env.cpp
    files/posix_file.cpp
    files/retired_file.cpp
    files/second_copy.cpp
    files/slot_file.cpp
    files/spool.cpp
    files/whole_file.cpp
    log/background_work.cpp
    log/config_file.cpp
    log/damaged_log.cpp
    log/durable_mark.cpp
    log/hard_state.cpp
    log/log_publisher.cpp
    log/log_reader.cpp
    log/log_remains.cpp
    log/log_scrubber.cpp
    log/log_start.cpp
    log/recovery.cpp
    log/segment_cache.cpp
    log/segmented_log.cpp
    log/segmented_log_append.cpp
    log/segmented_log_load.cpp
    log/segmented_log_room.cpp
    log/segmented_log_start.cpp
    log/segmented_log_trim.cpp
    log/spare_segments.cpp
    log/verify.cpp
    runs/compressed_records.cpp
    runs/memory_run_table.cpp
    runs/packed_runs.cpp
    runs/run.cpp
    runs/run_file.cpp
    runs/table_mending.cpp
    segment/correction.cpp
    segment/frame.cpp
    segment/index_entry.cpp
    segment/index_search.cpp
    segment/scan.cpp
    segment/segment.cpp
    segment/segment_check.cpp
    segment/store_header.cpp
  DEPS cairn::base PkgConfig::zstd)

add_subdirectory(objects)
add_subdirectory(sim)
