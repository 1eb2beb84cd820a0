import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;

import com.fasterxml.jackson.databind.ObjectMapper;
import com.jayway.jsonpath.InvalidPathException;
import com.jayway.jsonpath.JsonPath;
import com.jayway.jsonpath.PathNotFoundException;

/** Prints what Jayway's JsonPath selects from a folder's document.json, one line for each path in its paths.txt. */
public final class Paths {
    private Paths() {
    }

    /** Takes the folder. */
    public static void main(String[] args) throws Exception {
        ObjectMapper json = new ObjectMapper();
        Object document = json.readValue(Path.of(args[0], "document.json").toFile(), Object.class);

        for (String line : Files.readAllLines(Path.of(args[0], "paths.txt"))) {
            try {
                JsonPath path = JsonPath.compile(line);
                Object found = path.read(document);
                System.out.println(json.writeValueAsString(path.isDefinite() ? Collections.singleton(found) : found));
            } catch (PathNotFoundException e) {
                System.out.println("[]");
            } catch (InvalidPathException e) {
                System.out.println("\"error\"");
            }
        }
    }
}
