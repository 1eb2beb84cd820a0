import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.StringReader;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import java.util.Properties;

/**
 * Loads files with java.util.Properties. Each line of the input is a file in hexadecimal. Each line of the output has its entries
 * as KEY=VALUE, in hexadecimal UTF-8 and in the file's order, or the word error.
 */
public final class Load {
    private static final HexFormat HEX = HexFormat.of();

    private Load() {}

    public static void main(String[] args) throws IOException {
        StringBuilder out = new StringBuilder();
        for (String line : new String(System.in.readAllBytes(), StandardCharsets.US_ASCII).lines().toList()) {
            out.append(entries(HEX.parseHex(line))).append('\n');
        }
        System.out.print(out);
    }

    private static String entries(byte[] file) throws IOException {
        StringBuilder entries = new StringBuilder();
        Properties properties = new Properties() {
            private static final long serialVersionUID = 1;

            @Override
            public synchronized Object put(Object key, Object value) {
                entries.append(hex(key)).append('=').append(hex(value)).append(' ');
                return null;
            }
        };
        try {
            load(properties, file);
        } catch (IllegalArgumentException e) {
            return "error";
        }
        return entries.toString();
    }

    /** Reads UTF-8, and other bytes as Latin-1, as Java does for resource bundles. */
    private static void load(Properties properties, byte[] file) throws IOException {
        try {
            properties.load(new StringReader(StandardCharsets.UTF_8.newDecoder().decode(ByteBuffer.wrap(file)).toString()));
        } catch (CharacterCodingException e) {
            properties.load(new ByteArrayInputStream(file));
        }
    }

    private static String hex(Object text) {
        return HEX.formatHex(text.toString().getBytes(StandardCharsets.UTF_8));
    }
}
