#include "storage/files/spool.hpp"

#include "storage/files/paths.hpp"
#include "storage/files/write_all.hpp"

#include <cstdlib>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/statvfs.h>

namespace cairn::storage {

error spool::failure() const {
  return posix::system_error("use a temporary file in", directory_, errno);
}

status spool::move_to_file() {
  std::string path = join_path(directory_, "spool-XXXXXX");
  if (!file_.emplace(::mkostemp(path.data(), O_CLOEXEC)).valid() || ::unlink(path.c_str()) != 0)
    return failure();
  const std::string held = std::move(memory_);
  memory_.clear();
  return write(0, held);
}

status spool::write(std::uint64_t first, std::string_view bytes) {
  CAIRN_CHECK(first <= size_, "a write at {} leaves a hole after {} bytes", first, size_);
  size_ = std::max(size_, first + bytes.size());
  if (!file_ && (size_ <= k_memory_bytes || directory_.empty())) {
    memory_.replace(first, bytes.size(), bytes);
    return {};
  }
  if (auto moved = file_ ? status() : move_to_file(); !moved) return moved;
  const int number = file_->number();
  struct statvfs disk {};
  if (::fstatvfs(number, &disk) != 0) return failure();
  if (disk.f_bavail * disk.f_frsize < size_ + bytes.size())
    return error{errc::disk_full, directory_ + " has too little free space for a temporary file"};
  if (::lseek(number, static_cast<off_t>(first), SEEK_SET) < 0) return failure();
  errno = write_all(number, bytes);
  return errno == 0 ? status() : failure();
}

result<shared_bytes> spool::read(std::uint64_t first, std::size_t count) const {
  CAIRN_CHECK(count > 0 && first + count <= size_, "{} bytes at {} of {}", count, first, size_);
  if (!file_) return shared_bytes::from(memory_.substr(first, count));
  const std::size_t before = first % static_cast<std::size_t>(::sysconf(_SC_PAGESIZE));
  const std::size_t size = before + count;
  void* const start = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, file_->number(),
                             static_cast<off_t>(first - before));
  if (start == MAP_FAILED) return failure();
  return shared_bytes(std::shared_ptr<void>(start, [size](void* at) { ::munmap(at, size); }),
                      byte_span(static_cast<const std::byte*>(start), size).subspan(before));
}

}  // namespace cairn::storage
