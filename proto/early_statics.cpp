// Creates Protobuf's shared objects before any thread starts. Linked only with ThreadSanitizer.
//
// Protobuf keeps them in function-local statics, which is thread-safe. But the system's library is
// not instrumented. The sanitizer sees one thread allocate such an object, does not see another one
// check its guard, and reports a race. A suppression would also hide real races on messages.

#include <google/protobuf/descriptor.h>
#include <google/protobuf/unknown_field_set.h>

namespace {

[[gnu::constructor]] void create_protobuf_statics() {
  google::protobuf::DescriptorPool::generated_pool();
  google::protobuf::UnknownFieldSet::default_instance();
}

}  // namespace
