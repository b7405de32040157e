cairn_test(records_tests PROGRAM storage_suite
  SRCS append_body_test.cpp base64_test.cpp content_type_test.cpp json_text_test.cpp
    proglog_json_test.cpp record_batch_body_test.cpp record_codec_test.cpp record_format_test.cpp
    record_filter_test.cpp record_walk_test.cpp
  DEPS cairn::net_records cairn::json cairn::proto rapidcheck SANITIZE address LABELS unit)
