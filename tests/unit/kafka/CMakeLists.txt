cairn_test(kafka_format_tests PROGRAM net_suite
  SRCS batch_test.cpp broker_watch_test.cpp produce_room_test.cpp producer_order_test.cpp
    topic_settings_test.cpp wire_test.cpp
  DEPS cairn::kafka_formats SANITIZE address LABELS unit)
