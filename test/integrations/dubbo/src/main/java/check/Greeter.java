package check;

public interface Greeter {
  String greet();
}
