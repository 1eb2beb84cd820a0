import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.List;

import org.apache.flink.api.common.RuntimeExecutionMode;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.streaming.api.datastream.KeyedStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Runs Flink's count windows over the lines "KEY VALUE" of standard input. Each argument is a window, as SIZE/SLIDE.
 * It prints a line "SIZE/SLIDE> KEY VALUES" for each result, with the window's values in their order.
 */
public final class CountWindows {
    private CountWindows() {
    }

    public static void main(String[] args) throws Exception {
        List<Tuple2<String, String>> events = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8)).lines()
            .map(line -> line.split(" "))
            .map(fields -> Tuple2.of(fields[0], fields[1]))
            .toList();
        StreamExecutionEnvironment flink = StreamExecutionEnvironment.createLocalEnvironment(1);
        flink.setRuntimeMode(RuntimeExecutionMode.STREAMING);
        KeyedStream<Tuple2<String, String>, String> byKey = flink.fromData(events).keyBy(event -> event.f0);
        for (String window : args) {
            long size = Long.parseLong(window.split("/")[0]);
            long slide = Long.parseLong(window.split("/")[1]);
            (size == slide ? byKey.countWindow(size) : byKey.countWindow(size, slide))
                .reduce((sum, event) -> Tuple2.of(sum.f0, sum.f1 + event.f1))
                .map(result -> result.f0 + " " + result.f1)
                .print(window);
        }
        flink.execute();
    }
}
