// Exits with 0 if the compiler destroys a temporary at the end of its expression. Clang 16 does so
// too late if the expression has a consteval call, such as fmt's check of a format.
namespace {

int g_open_lines = 0;

struct checked_format {
  consteval checked_format(const char* /*text*/) {}
};

struct line {
  line() { ++g_open_lines; }
  ~line() { --g_open_lines; }
  void print(checked_format /*format*/) {}
};

}  // namespace

int main() {
  line().print("text");
  return g_open_lines;
}
